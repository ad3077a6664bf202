// org.xerial:sqlite-jdbc
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.Scanner;
import org.sqlite.SQLiteConfig;

class Java {
  public static void main(String[] arguments) throws Exception {
    var config = new SQLiteConfig();
    config.enableLoadExtension(true);
    try (var boot = DriverManager.getConnection("jdbc:sqlite::memory:", config.toProperties()); var statement = boot.createStatement()) {
      statement.execute("SELECT load_extension('./libhiqlite')");
      statement.execute("SELECT hql_start()");
    }

    try (var db = DriverManager.getConnection("jdbc:sqlite:file:app.db?vfs=hiqlite"); var statement = db.createStatement()) {
      statement.execute("CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)");
      try (var insert = db.prepareStatement("INSERT INTO t(name) VALUES (?)")) {
        insert.setString(1, "from Java");
        insert.executeUpdate();
      }
      var row = statement.executeQuery("SELECT sqlite_version(), count(*) FROM t");
      System.out.println("SQLite " + row.getString(1) + ", rows " + row.getInt(2));
      row.close();

      // Each line of the input is a query. Print its value, or its error.
      for (var input = new Scanner(System.in); input.hasNextLine(); ) {
        try (var result = statement.executeQuery(input.nextLine())) {
          System.out.println(result.getString(1));
        } catch (SQLException error) {
          System.out.println(error.getMessage());
        }
      }
    }
  }
}
