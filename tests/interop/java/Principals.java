import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;

import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/**
 * Reads lines of rules, a tab and a name, both percent-encoded. Prints what Kafka makes of each: "=" and the principal's
 * UTF-8 in hex, "rejected", or "invalid" for rules that it does not start with.
 */
public class Principals {
    private static String decode(String text) {
        return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
    }

    private static String map(String rules, String name) {
        SslPrincipalMapper mapper;
        try {
            mapper = SslPrincipalMapper.fromRules(rules);
        } catch (IllegalArgumentException e) {
            return "invalid";
        }
        try {
            return "=" + HexFormat.of().formatHex(mapper.getName(name).getBytes(StandardCharsets.UTF_8));
        } catch (IOException | RuntimeException e) {
            return "rejected";
        }
    }

    public static void main(String[] args) throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        StringBuilder out = new StringBuilder();
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] fields = line.split("\t", -1);
            out.append(map(decode(fields[0]), decode(fields[1]))).append('\n');
        }
        System.out.print(out);
    }
}
