import java.util.Scanner;
import org.apache.rocketmq.tools.command.MQAdminStartup;

// Runs each line of its input as a command of mqadmin, and then prints END. That saves starting Java for each one.
public class Admin extends MQAdminStartup {
    public static void main(String[] args) {
        System.setErr(System.out);
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            SUB_COMMANDS.clear(); // consumeMessage works only once
            MQAdminStartup.main(input.nextLine().split(" "));
            System.out.println("\nEND");
        }
    }
}
