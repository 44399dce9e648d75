import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.rocketmq.tools.command.MQAdminStartup;

// Runs each line of its input as a command of mqadmin, and then prints END. That saves starting Java for each one.
public class Admin {
    public static void main(String[] args) throws Exception {
        System.setErr(System.out);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            MQAdminStartup.main(line.split(" "));
            System.out.println("\nEND");
        }
    }
}
