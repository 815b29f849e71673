/* Runs many commands in one JVM, each with its own standard streams, since starting a JVM costs seconds. */
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * A line on standard input is {"id", "class", "args"} to start a command, {"id", "in"} for it to read ("" is the end)
 * or {"id", "stop"} to end it as SIGTERM would. A line on standard output is {"id", "out"}, {"id", "err"} or, as the
 * last one, {"id", "status"}.
 */
public class Host {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final PrintStream ANSWERS = System.out;
    private static final InheritableThreadLocal<Command> CURRENT = new InheritableThreadLocal<>();
    private static final Map<Integer, Command> RUNNING = new ConcurrentHashMap<>();

    /** Unwinds a thread that asked the JVM to exit. */
    private static class Exited extends Error {
        Exited() {
            super("exit", null, false, false);
        }
    }

    private static void answer(int id, String key, Object value) {
        try {
            String line = JSON.writeValueAsString(Map.of("id", id, key, value));
            synchronized (ANSWERS) {
                ANSWERS.println(line);
                ANSWERS.flush();
            }
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }

    private static class Command implements Runnable {
        final int id;
        final String name;
        final String[] args;
        final BlockingQueue<byte[]> in = new LinkedBlockingQueue<>();
        final List<Runnable> hooks = new ArrayList<>();
        private InputStream reading = InputStream.nullInputStream();
        private volatile boolean ended;

        Command(JsonNode ask) {
            id = ask.get("id").asInt();
            name = ask.get("class").asText();
            args = JSON.convertValue(ask.get("args"), String[].class);
        }

        int read(byte[] to, int at, int size) throws IOException, InterruptedException {
            int count = reading.read(to, at, size);
            if (count >= 0)
                return count;
            byte[] next = in.take();
            if (next.length == 0) {
                in.add(next);
                return -1;
            }
            reading = new ByteArrayInputStream(next);
            return reading.read(to, at, size);
        }

        /** The tools count in static fields, so each run gets classes of its own. */
        private static ClassLoader tools() throws Exception {
            List<URL> urls = new ArrayList<>();
            for (String path : System.getProperty("tools").split(File.pathSeparator))
                if (!path.isEmpty())
                    urls.add(new File(path).toURI().toURL());
            return new URLClassLoader(urls.toArray(new URL[0]), Host.class.getClassLoader());
        }

        @Override
        public void run() {
            CURRENT.set(this);
            try {
                ClassLoader loader = tools();
                Thread.currentThread().setContextClassLoader(loader);
                loader.loadClass(name).getMethod("main", String[].class).invoke(null, (Object) args);
                end(0);
            } catch (InvocationTargetException e) {
                if (!(e.getCause() instanceof Exited))
                    e.getCause().printStackTrace();
                end(1);
            } catch (Throwable e) {
                e.printStackTrace();
                end(1);
            }
        }

        /** Ends it for whoever waits; what its threads still say is not heard. */
        void end(int status) {
            runHooks();
            synchronized (this) {
                if (ended)
                    return;
                ended = true;
            }
            RUNNING.remove(id);
            answer(id, "status", status);
        }

        void runHooks() {
            List<Runnable> now;
            synchronized (hooks) {
                now = new ArrayList<>(hooks);
                hooks.clear();
            }
            now.forEach(Runnable::run);
        }
    }

    /** Whatever a command prints goes out under its number. */
    private static PrintStream stream(String key) {
        return new PrintStream(new OutputStream() {
            @Override
            public void write(int b) {
                write(new byte[] {(byte) b}, 0, 1);
            }

            @Override
            public void write(byte[] bytes, int from, int size) {
                Command command = CURRENT.get();
                if (command != null && size > 0 && !command.ended)
                    answer(command.id, key, new String(bytes, from, size, StandardCharsets.ISO_8859_1));
            }
        }, true, StandardCharsets.UTF_8);
    }

    /** Has a command do this when it is stopped; one with a JVM of its own is only ever killed. */
    static void onStop(Runnable hook) {
        if (CURRENT.get() == null)
            return;
        List<Runnable> hooks = CURRENT.get().hooks;
        synchronized (hooks) {
            hooks.add(hook);
        }
    }

    /** What Kafka's tools ask of the JVM happens to their command alone. */
    private static void catchExits() {
        Exit.Procedure exit = (status, message) -> {
            if (message != null)
                System.err.println(message);
            CURRENT.get().end(status);
            throw new Exited();
        };
        Exit.setExitProcedure(exit);
        Exit.setHaltProcedure(exit);
        Exit.setShutdownHookAdder((name, hook) -> onStop(hook));
    }

    public static void main(String[] none) throws Exception {
        BufferedReader asks = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        System.setOut(stream("out"));
        System.setErr(stream("err"));
        System.setIn(new InputStream() {
            @Override
            public int read() {
                byte[] one = new byte[1];
                return read(one, 0, 1) < 0 ? -1 : one[0] & 255;
            }

            @Override
            public int read(byte[] to, int at, int size) {
                Command command = CURRENT.get();
                try {
                    return command == null ? -1 : command.read(to, at, size);
                } catch (IOException | InterruptedException e) {
                    throw new IllegalStateException(e);
                }
            }
        });
        if (!System.getProperty("tools").isEmpty())
            catchExits();
        for (String line; (line = asks.readLine()) != null; ) {
            JsonNode ask = JSON.readTree(line);
            if (ask.has("class")) {
                Command command = new Command(ask);
                RUNNING.put(command.id, command);
                new Thread(command, command.name).start();
                continue;
            }
            Command command = RUNNING.get(ask.get("id").asInt());
            if (command == null)
                continue;
            if (ask.has("in"))
                command.in.add(ask.get("in").asText().getBytes(StandardCharsets.UTF_8));
            else
                new Thread(command::runHooks).start();
        }
        Runtime.getRuntime().halt(0);
    }
}
