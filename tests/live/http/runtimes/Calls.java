// Calls.java - makes the calls of a plan with Java's HttpClient. See ../clients.py.
import java.io.ByteArrayInputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;

class Calls {
    public static void main(String[] arguments) throws Exception {
        var client = HttpClient.newHttpClient();
        for (var line : Files.readAllLines(Path.of(arguments[0]))) {
            var call = line.split("\t");
            var bytes = Files.readAllBytes(Path.of(call[4]));
            var request = HttpRequest.newBuilder(URI.create(call[1]))
                .header("Authorization", "Bearer " + call[2])
                .method(call[0], switch (call[3]) {
                    case "whole" -> BodyPublishers.ofByteArray(bytes);
                    case "stream" ->
                        BodyPublishers.ofInputStream(() -> new ByteArrayInputStream(bytes));
                    default -> BodyPublishers.noBody();
                });
            var response = client.send(request.build(), BodyHandlers.ofString());
            System.out.println(response.statusCode() + " " + response.body().strip());
        }
    }
}
