import org.apache.kafka.connect.cli.ConnectDistributed;
import org.eclipse.jetty.util.component.ContainerLifeCycle;
import org.eclipse.jetty.util.thread.ShutdownThread;

/**
 * connect-distributed without Jetty's shutdown hook; Connect's own stops the same web server.
 *
 * The two race at SIGTERM, whatever the broker is. If Jetty's finds the server stopping, it destroys it, and the server
 * forgets its thread pool. Nobody stops that pool then, and RestServer.stop waits for it for ever.
 */
public class ConnectWorker {
    public static void main(String[] args) {
        ShutdownThread.register(new ContainerLifeCycle()); // Jetty installs its hook for the first one only.
        Runtime.getRuntime().removeShutdownHook(ShutdownThread.getInstance());
        ConnectDistributed.main(args);
    }
}
