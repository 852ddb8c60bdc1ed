import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.regex.Pattern;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLSocket;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/** Kafka's side of TLS connections, with the commands of impl/security/examples/peer.rs, and keytool. */
public class Peer {
    static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    static final ObjectMapper JSON = new ObjectMapper();
    static FutureTask<String> accepted;

    public static void main(String[] arguments) throws Exception {
        PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        System.setOut(System.err);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            JsonNode command = JSON.readTree(line);
            out.println(verdict("invalid", () -> run(command)).replace('\n', ' '));
        }
    }

    static String verdict(String failure, Callable<String> action) {
        try {
            return action.call();
        } catch (Throwable error) {
            while (error.getCause() != null) error = error.getCause();
            return failure + " " + error;
        }
    }

    static String run(JsonNode command) throws Exception {
        switch (command.get("command").asText()) {
            case "serve":
                return serve(factory(command));
            case "result":
                return accepted.get();
            case "connect":
                DefaultSslEngineFactory factory = factory(command);
                return verdict("no", () -> connect(factory, command.get("host").asText(), command.get("port").asInt()));
            case "map":
                SslPrincipalMapper mapper = SslPrincipalMapper.fromRules(command.get("rules").asText());
                return verdict("no", () -> "yes " + mapper.getName(command.get("name").asText()));
            case "match":
                return Pattern.matches(command.get("pattern").asText(), command.get("text").asText()) ? "yes" : "no";
            default:
                return keytool(command);
        }
    }

    static DefaultSslEngineFactory factory(JsonNode command) {
        Map<String, String> settings = new HashMap<>();
        command.get("settings").fieldNames().forEachRemaining(key -> settings.put(key, command.get("settings").get(key).asText()));
        ConfigDef keys = new ConfigDef().withClientSslSupport().define("ssl.client.auth", ConfigDef.Type.STRING, "none", ConfigDef.Importance.LOW, "");
        DefaultSslEngineFactory factory = new DefaultSslEngineFactory();
        factory.configure(keys.parse(settings));
        return factory;
    }

    /** Wraps a socket, with the parameters of one of Kafka's engines. */
    static SSLSocket wrap(DefaultSslEngineFactory factory, SSLEngine engine, Socket plain, String host) throws Exception {
        plain.setSoTimeout(60_000);
        plain.setTcpNoDelay(true);
        SSLSocket socket = (SSLSocket) factory.sslContext().getSocketFactory().createSocket(plain, host, plain.getPort(), true);
        socket.setUseClientMode(engine.getUseClientMode());
        socket.setSSLParameters(engine.getSSLParameters());
        return socket;
    }

    static String serve(DefaultSslEngineFactory factory) throws Exception {
        ServerSocket listener = new ServerSocket(0, 1, LOOPBACK);
        accepted = new FutureTask<>(() -> verdict("no", () -> {
            try (listener; SSLSocket socket = wrap(factory, factory.createServerSslEngine("client", 0), listener.accept(), "client")) {
                socket.getOutputStream().write(1);
                return "yes " + (socket.getNeedClientAuth() ? socket.getSession().getPeerPrincipal().getName() : "ANONYMOUS");
            }
        }));
        new Thread(accepted).start();
        return "yes " + listener.getLocalPort();
    }

    static String connect(DefaultSslEngineFactory factory, String host, int port) throws Exception {
        try (SSLSocket socket = wrap(factory, factory.createClientSslEngine(host, port, "https"), new Socket(LOOPBACK, port), host)) {
            return socket.getInputStream().read() == 1 ? "yes" : "no the server has closed the connection";
        }
    }

    /** Runs keytool with system properties. With -debug, it throws its errors instead of exiting. */
    static String keytool(JsonNode command) throws Exception {
        JsonNode properties = command.get("properties");
        properties.fieldNames().forEachRemaining(key -> System.setProperty(key, properties.get(key).asText()));
        try {
            String[] arguments = JSON.treeToValue(command.get("arguments"), String[].class);
            Class.forName("sun.security.tools.keytool.Main").getMethod("main", String[].class).invoke(null, (Object) arguments);
            return "yes";
        } finally {
            properties.fieldNames().forEachRemaining(System::clearProperty);
        }
    }
}
