import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Spark for table_readers.py. Each line of input is a JSON array of SQL statements, or of "load" and a path. They run in
 * a new session. Each line of output has the rows of the last one, or an error. A value is a pair of a type and its data.
 */
public class SparkReader {
    static List<Object> typed(String type, Object data) {
        return Arrays.asList(type, data);
    }

    static long micros(Instant instant) {
        return instant.getEpochSecond() * 1_000_000 + instant.getNano() / 1000;
    }

    static List<Object> encode(Object value) {
        if (value instanceof Row row) {
            Map<String, Object> members = new LinkedHashMap<>();
            for (int i = 0; i < row.size(); i++) members.put(row.schema().fieldNames()[i], encode(row.get(i)));
            return typed("struct", members);
        }
        if (value instanceof scala.collection.Map<?, ?> map)
            return typed("map", CollectionConverters.asJava(map).entrySet().stream()
                .map(entry -> List.of(encode(entry.getKey()), encode(entry.getValue()))).toList());
        if (value instanceof scala.collection.Seq<?> items)
            return typed("list", CollectionConverters.asJava(items).stream().map(SparkReader::encode).toList());

        if (value instanceof Float || value instanceof Double) return typed("real", Double.toString(((Number) value).doubleValue()));
        if (value instanceof BigDecimal decimal) return typed("decimal", decimal.toString());
        if (value instanceof byte[] bytes) return typed("bytes", HexFormat.of().formatHex(bytes));
        if (value instanceof LocalDate date) return typed("date", date.toEpochDay());
        if (value instanceof Instant instant) return typed("instant", micros(instant));
        if (value instanceof LocalDateTime local) return typed("local", micros(local.toInstant(ZoneOffset.UTC)));
        return typed("plain", value);
    }

    static List<Row> run(SparkSession session, String[] words) {
        SparkSession.setActiveSession(session);
        if (words[0].equals("load")) return session.read().format("iceberg").load(words[1]).collectAsList();

        Dataset<Row> result = null;
        for (String statement : words) result = session.sql(statement);
        return result.collectAsList();
    }

    public static void main(String[] arguments) throws Exception {
        ObjectMapper json = new ObjectMapper();
        PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        System.setOut(System.err);

        // Reading by path otherwise needs Hive's classes, which a distribution of Spark has and these jars lack.
        String byPath = "spark.sql.catalog.default_iceberg";
        SparkSession spark = SparkSession.builder().master("local[1]").config("spark.ui.enabled", "false")
            .config("spark.driver.host", "127.0.0.1").config("spark.sql.session.timeZone", "UTC")
            .config(byPath, "org.apache.iceberg.spark.SparkCatalog").config(byPath + ".type", "hadoop")
            .config(byPath + ".warehouse", "warehouse")
            .config("spark.sql.datetime.java8API.enabled", "true").getOrCreate();
        spark.sparkContext().setLogLevel("ERROR");

        for (String line; (line = in.readLine()) != null; ) {
            try {
                List<Row> rows = run(spark.newSession(), json.readValue(line, String[].class));
                out.println(json.writeValueAsString(typed("list", rows.stream().map(SparkReader::encode).toList())));
            } catch (Exception error) {
                error.printStackTrace();
                out.println(json.writeValueAsString(typed("error", error.toString())));
            }
        }
        spark.stop();
    }
}
