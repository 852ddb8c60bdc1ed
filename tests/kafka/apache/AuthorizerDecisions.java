import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.internals.PluginMetricsImpl;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.authorizer.Action;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;
import org.apache.kafka.server.authorizer.AuthorizationResult;

/**
 * Decides with Kafka's StandardAuthorizer. Each line of standard input is a command, with tabs between its words:
 *
 *   new ALLOW_EVERYONE                                                              an authorizer without ACLs
 *   add ID TYPE NAME PATTERN PRINCIPAL HOST OPERATION PERMISSION, remove ID         an ACL; types and operations are numbers
 *   one PRINCIPAL HOST OPERATION TYPE NAME, any PRINCIPAL HOST OPERATION TYPE       prints ALLOWED or DENIED
 */
public class AuthorizerDecisions {
    record Client(KafkaPrincipal principal, InetAddress clientAddress) implements AuthorizableRequestContext {
        public String listenerName() { return "EXTERNAL"; }
        public SecurityProtocol securityProtocol() { return SecurityProtocol.SASL_SSL; }
        public int requestType() { return 0; }
        public int requestVersion() { return 0; }
        public String clientId() { return ""; }
        public int correlationId() { return 0; }
    }

    public static void main(String[] args) throws Exception {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        StringBuilder decisions = new StringBuilder();
        StandardAuthorizer authorizer = null;
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] words = line.split("\t", -1);
            switch (words[0]) {
                case "new" -> authorizer = create(words[1]);
                case "add" -> authorizer.addAcl(Uuid.fromString(words[1]), new StandardAcl(type(words[2]), words[3],
                    PatternType.fromCode(Byte.parseByte(words[4])), words[5], words[6], operation(words[7]),
                    AclPermissionType.fromCode(Byte.parseByte(words[8]))));
                case "remove" -> authorizer.removeAcl(Uuid.fromString(words[1]));
                default -> decisions.append(decide(authorizer, words)).append('\n');
            }
        }
        System.out.print(decisions);
    }

    private static StandardAuthorizer create(String allowEveryone) {
        StandardAuthorizer authorizer = new StandardAuthorizer();
        authorizer.configure(Map.of("super.users", "User:admin", "allow.everyone.if.no.acl.found", allowEveryone));
        authorizer.withPluginMetrics(new PluginMetricsImpl(new Metrics(), Map.of()));
        authorizer.completeInitialLoad();
        return authorizer;
    }

    private static AuthorizationResult decide(StandardAuthorizer authorizer, String[] words) throws Exception {
        String[] principal = words[1].split(":", 2);
        Client client = new Client(new KafkaPrincipal(principal[0], principal[1]), InetAddress.getByName(words[2]));
        if (words[0].equals("any")) {
            return authorizer.authorizeByResourceType(client, operation(words[3]), type(words[4]));
        }
        ResourcePattern resource = new ResourcePattern(type(words[4]), words[5], PatternType.LITERAL);
        return authorizer.authorize(client, List.of(new Action(operation(words[3]), resource, 1, false, false))).get(0);
    }

    private static ResourceType type(String code) {
        return ResourceType.fromCode(Byte.parseByte(code));
    }

    private static AclOperation operation(String code) {
        return AclOperation.fromCode(Byte.parseByte(code));
    }
}
