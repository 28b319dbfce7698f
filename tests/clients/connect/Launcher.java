import org.apache.kafka.connect.cli.ConnectDistributed;
import org.eclipse.jetty.util.component.ContainerLifeCycle;
import org.eclipse.jetty.util.thread.ShutdownThread;

/**
 * Starts Connect's worker without Jetty's shutdown hook.
 *
 * <p>After SIGTERM, that hook and Connect's own stop the REST server at once. With Connect 4.4.0 and Jetty 12.0.39 its thread pool then
 * sometimes keeps running, and RestServer.stop waits for it forever. No broker is involved in that.
 */
public final class Launcher {
    public static void main(String[] arguments) {
        // Jetty adds its hook only for the first component.
        ShutdownThread.register(new ContainerLifeCycle());
        if (!Runtime.getRuntime().removeShutdownHook(ShutdownThread.getInstance())) throw new IllegalStateException("Jetty has no hook");
        ConnectDistributed.main(arguments);
    }
}
