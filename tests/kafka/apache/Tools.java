import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.AlterConfigsOptions;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListConfigResourcesOptions;
import org.apache.kafka.common.config.ConfigResource;

/**
 * Runs many commands of Kafka's tools in one JVM.
 *
 * The arguments are `TOOL=CLASS` pairs. Each line of standard input is a JSON array: the tool, its standard input and its arguments. The response is a line
 * of JSON: an array of standard output, standard error and exit status. Two tools are requests that Kafka's tools do not support; their first argument is the
 * address of a broker:
 *
 *   alter-configs HOST:PORT TYPE NAME [validate] OP:KEY=VALUE ...
 *   list-configs HOST:PORT [TYPE ...]
 */
public class Tools {
    /** The exit status of the current command. */
    private static volatile CompletableFuture<Integer> exited;

    /** `Runtime.exit` logs each call here before it acts. A logger without a reference would lose its handler. */
    private static final Logger EXITS = Logger.getLogger("java.lang.Runtime");

    /** Ends a command instead of the JVM. Its thread waits forever: some tools would catch an exception and continue. */
    private static class ExitCatcher extends Handler {
        private final Thread main = Thread.currentThread();

        @Override
        public void publish(LogRecord exit) {
            if (Thread.currentThread() != main) {
                exited.complete(Integer.parseInt(exit.getMessage().replace("Runtime.exit() called with status: ", "")));
                while (true) {
                    LockSupport.park();
                }
            }
        }

        @Override
        public void flush() {}

        @Override
        public void close() {}
    }

    public static void main(String[] args) throws Exception {
        if (Runtime.version().feature() < 25) {
            throw new IllegalStateException("the tests need Java 25, but this is " + Runtime.version());
        }
        Map<String, Method> tools = new HashMap<>();
        tools.put("alter-configs", Tools.class.getDeclaredMethod("alterConfigs", String[].class));
        tools.put("list-configs", Tools.class.getDeclaredMethod("listConfigs", String[].class));
        Map<String, String> classes = Arrays.stream(args).map(pair -> pair.split("=")).collect(Collectors.toMap(pair -> pair[0], pair -> pair[1]));
        ObjectMapper json = new ObjectMapper();
        PrintStream responses = System.out;
        PrintStream errors = System.err;
        Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> error.printStackTrace(errors));
        // Some classes keep the first streams that they see, so the streams are the same for all commands.
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        System.setOut(new PrintStream(out, true, StandardCharsets.UTF_8));
        System.setErr(new PrintStream(err, true, StandardCharsets.UTF_8));
        EXITS.setLevel(Level.FINE);
        EXITS.addHandler(new ExitCatcher());
        Scanner lines = new Scanner(System.in, StandardCharsets.UTF_8);
        while (lines.hasNextLine()) {
            String[] words = json.readValue(lines.nextLine(), String[].class);
            if (!tools.containsKey(words[0])) {
                tools.put(words[0], Class.forName(classes.get(words[0])).getMethod("main", String[].class));
            }
            out.reset();
            err.reset();
            System.setIn(new ByteArrayInputStream(words[1].getBytes(StandardCharsets.UTF_8)));
            int status = run(tools.get(words[0]), Arrays.copyOfRange(words, 2, words.length));
            responses.println(json.writeValueAsString(List.of(out.toString(StandardCharsets.UTF_8), err.toString(StandardCharsets.UTF_8), status)));
            responses.flush();
        }
        System.exit(0);
    }

    /** Runs a tool in a new thread. Returns its exit status. */
    private static int run(Method main, String[] args) {
        CompletableFuture<Integer> status = new CompletableFuture<>();
        exited = status;
        Thread thread = new Thread(() -> {
            try {
                main.invoke(null, (Object) args);
                status.complete(0);
            } catch (InvocationTargetException e) {
                System.err.print("Exception in thread \"main\" ");
                e.getCause().printStackTrace();
                status.complete(1);
            } catch (IllegalAccessException e) {
                throw new IllegalStateException(e);
            }
        });
        thread.setDaemon(true);
        thread.start();
        return status.join();
    }

    private interface Request {
        void send(Admin admin) throws ExecutionException, InterruptedException;
    }

    private static void request(String address, Request request) throws InterruptedException {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", address);
        try (Admin admin = Admin.create(properties)) {
            request.send(admin);
        } catch (ExecutionException e) {
            System.err.println(e.getCause());
            System.exit(1);
        }
    }

    public static void alterConfigs(String[] args) throws InterruptedException {
        ConfigResource resource = new ConfigResource(ConfigResource.Type.valueOf(args[1]), args[2]);
        boolean validateOnly = args.length > 3 && args[3].equals("validate");
        Collection<AlterConfigOp> operations = Arrays.stream(args).skip(validateOnly ? 4 : 3).map(Tools::operation).toList();
        AlterConfigsOptions options = new AlterConfigsOptions().validateOnly(validateOnly);
        request(args[0], admin -> admin.incrementalAlterConfigs(Map.of(resource, operations), options).all().get());
    }

    private static AlterConfigOp operation(String word) {
        String[] parts = word.split("[:=]", 3);
        ConfigEntry entry = new ConfigEntry(parts[1], parts.length > 2 ? parts[2] : null);
        return new AlterConfigOp(entry, AlterConfigOp.OpType.valueOf(parts[0]));
    }

    public static void listConfigs(String[] args) throws InterruptedException {
        Set<ConfigResource.Type> types = Arrays.stream(args).skip(1).map(ConfigResource.Type::valueOf).collect(Collectors.toSet());
        request(args[0], admin -> admin.listConfigResources(types, new ListConfigResourcesOptions()).all().get().forEach(System.out::println));
    }
}
