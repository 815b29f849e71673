import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.List;

import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;

/**
 * Reads lines of rules, a tab and a Kerberos principal, both percent-encoded. Prints, URL-encoded, what Kafka makes of each
 * with the default realm A.COM: "=" and the user, "rejected", or "invalid" for rules that it does not start with.
 */
public class KerberosRules {
    @SuppressWarnings("unchecked")
    private static String map(String rules, String principal) {
        KerberosShortNamer namer;
        try {
            namer = KerberosShortNamer.fromUnparsedRules("A.COM", (List<String>) ConfigDef.parseType("rules", rules, ConfigDef.Type.LIST));
        } catch (IllegalArgumentException | ConfigException e) {
            return "invalid";
        }
        try {
            return "=" + namer.shortName(KerberosName.parse(principal));
        } catch (IOException | RuntimeException e) {
            return "rejected";
        }
    }

    public static void main(String[] args) throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] fields = URLDecoder.decode(line, StandardCharsets.UTF_8).split("\t", -1);
            System.out.println(URLEncoder.encode(map(fields[0], fields[1]), StandardCharsets.UTF_8));
        }
    }
}
