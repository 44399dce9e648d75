import com.hivemq.embedded.EmbeddedHiveMQ;
import java.nio.file.Path;

/** Runs HiveMQ with the config.xml of the current directory. */
public class Main {
    public static void main(String[] args) throws InterruptedException {
        Path dir = Path.of("").toAbsolutePath();
        EmbeddedHiveMQ.builder().withConfigurationFolder(dir).withDataFolder(dir).withExtensionsFolder(dir.resolve("extensions"))
                .withoutLoggingBootstrap().build().start().join();
        Thread.currentThread().join();
    }
}
