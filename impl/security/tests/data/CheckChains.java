import java.io.FileInputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Prints for each certificate whether Java trusts it as that of a client and of a server, and the name of its principal. */
public class CheckChains {
    interface Check {
        void run() throws CertificateException;
    }

    static String verdict(Check check) {
        try {
            check.run();
            return "yes";
        } catch (CertificateException e) {
            System.err.println(e);
            return "no";
        }
    }

    public static void main(String[] arguments) throws Exception {
        KeyStore store = KeyStore.getInstance("JKS");
        store.load(new FileInputStream(arguments[0]), null);
        TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
        factory.init(store);
        X509TrustManager manager = (X509TrustManager) factory.getTrustManagers()[0];
        for (int i = 1; i < arguments.length; i++) {
            Path path = Path.of(arguments[i]);
            X509Certificate[] chain = CertificateFactory.getInstance("X.509").generateCertificates(Files.newInputStream(path)).toArray(new X509Certificate[0]);
            System.err.println(path.getFileName());
            String client = verdict(() -> manager.checkClientTrusted(chain, "EC"));
            String server = verdict(() -> manager.checkServerTrusted(chain, "UNKNOWN"));
            System.out.println(String.join("\t", path.getFileName().toString(), client, server, chain[0].getSubjectX500Principal().getName()));
        }
    }
}
