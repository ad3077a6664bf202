//! Schema migrations: files `1_name.sql`, `2_name.sql`, ..., each applied once for the whole cluster.
use std::path::Path;

use rusqlite::{ffi, Error, Result};
use rust_embed::RustEmbed;

use crate::error::{explained, failure};
use crate::{Client, Code};

impl Client {
    /// Applies the migrations that `#[derive(rust_embed::Embed)]` has put into the program, if the database does not have them yet.
    pub fn migrate<T: RustEmbed>(&self) -> Result<()> {
        let mut migrations = Vec::new();
        for file in T::iter() {
            let wrong = |what: &str| failure(ffi::SQLITE_ERROR, Code::Argument, format_args!("migration {file}: {what}"));
            let Some((stem, _)) = file.rsplit_once('.').filter(|(_, suffix)| suffix.eq_ignore_ascii_case("sql")) else {
                if file.starts_with(|first: char| first.is_ascii_digit()) && !file.ends_with('~') {
                    return Err(wrong("the name of a migration ends with \".sql\"; rename or exclude it"));
                }
                continue;
            };
            if file.starts_with(['.', '~']) {
                continue; // of an editor or macOS
            }
            let numbered = stem.split_once('_').and_then(|(id, name)| Some((id.parse::<i64>().ok()?, name)));
            let (id, name) = numbered.ok_or_else(|| wrong("expected a name such as \"3_add_users.sql\""))?;
            let data = T::get(&file).ok_or_else(|| wrong("it cannot be read"))?.data;
            let sql = std::str::from_utf8(&data).map_err(|_| wrong("it is not UTF-8; convert it, or use migrate_dir()"))?;
            let json = "SELECT json_object('id', ?1, 'name', ?2, 'sql', ?3)";
            migrations.push(self.boot.query_row(json, (id, name, sql), |row| row.get::<_, String>(0))?);
        }
        self.apply(&format!("[{}]", migrations.join(","))).map(drop)
    }

    /// The same with the files of a folder, read now. Returns how many this call applied.
    pub fn migrate_dir(&self, folder: impl AsRef<Path>) -> Result<usize> {
        let path = Path::new(".").join(folder); // a name that begins with '[' would be taken for JSON
        self.apply(path.to_str().ok_or_else(|| Error::InvalidPath(path.clone()))?)
    }

    fn apply(&self, folder_or_json: &str) -> Result<usize> {
        let count: i64 = self.db.query_row("SELECT hql_migrate(?1)", [folder_or_json], |row| row.get(0)).map_err(explained)?;
        Ok(count as usize)
    }
}
