import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;

/** Prints the status of a GET, with Java's default checks of the certificate. */
public class Ping {
    public static void main(String[] arguments) throws Exception {
        var connection = (HttpURLConnection) URI.create(arguments[0]).toURL().openConnection(Proxy.NO_PROXY);
        System.out.println(connection.getResponseCode());
    }
}
