// A web service that keeps notes in SQLite through sqlite-jdbc, and knows nothing of replication. It has the commands and URLs of notes.cjs.
import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URLDecoder;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.Map;
import java.util.concurrent.Executors;

class Notes {
  static final Map<String, String> QUERIES =
      Map.of("/notes", "SELECT json_group_array(text) FROM notes", "/version", "SELECT json_array(sqlite_version())");

  // Each request has a connection of its own. The driver's defaults apply: a rollback journal, and a busy timeout of three seconds.
  static Connection connect() throws SQLException {
    return DriverManager.getConnection("jdbc:sqlite:notes.db");
  }

  static void add(String text) throws SQLException {
    try (var db = connect(); var insert = db.prepareStatement("INSERT INTO notes (text) VALUES (?)")) {
      db.setAutoCommit(false);
      insert.setString(1, text);
      insert.executeUpdate();
      db.commit();
    }
  }

  static String query(String sql) throws SQLException {
    try (var db = connect(); var statement = db.createStatement(); var row = statement.executeQuery(sql)) {
      return row.getString(1);
    }
  }

  static void answer(HttpExchange exchange, int status, String text) throws IOException {
    try (exchange) {
      exchange.sendResponseHeaders(status, 0);
      exchange.getResponseBody().write(text.getBytes(UTF_8));
    }
  }

  static void handle(HttpExchange exchange) throws IOException {
    try {
      if (exchange.getRequestMethod().equals("POST")) {
        var form = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
        add(URLDecoder.decode(form.substring("text=".length()), UTF_8));
        answer(exchange, 201, "");
      } else {
        answer(exchange, 200, query(QUERIES.get(exchange.getRequestURI().getPath())));
      }
    } catch (SQLException error) {
      answer(exchange, 500, error.getMessage());
    }
  }

  public static void main(String[] arguments) throws IOException, SQLException {
    if (arguments[0].equals("migrate")) {
      try (var db = connect(); var statement = db.createStatement()) {
        statement.execute("CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL)");
      }
      return;
    }
    var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(arguments[0])), 0);
    server.createContext("/", Notes::handle);
    server.setExecutor(Executors.newFixedThreadPool(4));
    server.start();
  }
}
