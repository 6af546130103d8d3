import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Timestamp;

/** Jdbc.java URL QUERY START SLOW_QUERY: prints what test_drivers.py compares. */
public class Jdbc {
    static void print(String label, ResultSet rows, String column) throws SQLException {
        while (rows.next())
            System.out.println(label + " " + rows.getString(column));
    }

    public static void main(String[] arguments) throws SQLException {
        try (Connection connection = DriverManager.getConnection(arguments[0])) {
            DatabaseMetaData meta = connection.getMetaData();
            print("table", meta.getTables(null, "public", "%", new String[] {"TABLE", "VIEW"}), "TABLE_NAME");
            print("column", meta.getColumns(null, "public", "sensor", "%"), "COLUMN_NAME");

            PreparedStatement query = connection.prepareStatement(arguments[1]);
            for (int hour = 0; hour < 12; hour++) {
                long from = (Long.parseLong(arguments[2]) + hour * 3600L) * 1000;
                query.setTimestamp(1, new Timestamp(from));
                query.setTimestamp(2, new Timestamp(from + 3600_000));
                query.setString(3, "d" + hour % 4);
                ResultSet row = query.executeQuery();
                row.next();
                System.out.println("row " + row.getLong(1) + " " + row.getDouble(2));
            }

            Statement slow = connection.createStatement();
            slow.setQueryTimeout(1);
            long began = System.nanoTime();
            try {
                slow.executeQuery(arguments[3]);
            } catch (SQLException error) {
                System.out.println("state " + error.getSQLState());
                System.out.println("ms " + (System.nanoTime() - began) / 1000_000);
            }
            print("afterward", connection.createStatement().executeQuery("SELECT count(*) FROM sensor"), "count");
        }
    }
}
