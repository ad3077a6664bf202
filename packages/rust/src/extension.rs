//! Where the extension and the command `hiqlite` are.
//!
//! The build embeds both, so a program needs neither cargo's folders nor the source. The system loads only files, so the first use writes them into
//! `libhiqlite-<user id>` in `$XDG_CACHE_HOME`, `~/.cache` or the temporary folder.
use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{SystemTime, UNIX_EPOCH};
use std::{env, process};

include!(concat!(env!("OUT_DIR"), "/embedded.rs")); // FILES, which is empty when build.rs built nothing, and BUILD_ID

extern "C" {
    fn geteuid() -> u32;
}

/// The path of the SQLite extension: `$HIQLITE_EXTENSION`, the embedded one, what that variable was during the build, or the system's.
pub fn path() -> rusqlite::Result<PathBuf> {
    if let Some(given) = variable("HIQLITE_EXTENSION") {
        return Ok(given);
    }
    if FILES.is_empty() {
        return Ok(installed());
    }
    let cannot_open = rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_CANTOPEN);
    let folder = unpack().map_err(|error| rusqlite::Error::SqliteFailure(cannot_open, Some(format!("hiqlite: {error}"))))?;
    Ok(folder.join("lib/libhiqlite.so"))
}

/// The path of the command `hiqlite`: the embedded one, or the one that was installed with the extension.
pub fn command() -> io::Result<PathBuf> {
    if !FILES.is_empty() {
        return Ok(unpack()?.join("bin/hiqlite"));
    }
    // Not path(): its error type links a part of the bundled SQLite into the command, and `hiqlite run` refuses such a program.
    let extension = fs::canonicalize(variable("HIQLITE_EXTENSION").unwrap_or_else(installed)).unwrap_or_default();
    let this = env::current_exe()?;
    let beside = extension.ancestors().skip(2).take(2).map(|prefix| prefix.join("bin/hiqlite"));
    let other = |place: &PathBuf| fs::canonicalize(place).is_ok_and(|found| found != this);
    beside.chain(["/usr/bin/hiqlite".into()]).find(other).ok_or_else(|| {
        let fix = "install the package hiqlite, or build again without HIQLITE_EXTENSION and the package libsqlite3-mod-hiqlite";
        io::Error::new(io::ErrorKind::NotFound, format!("this build has no command, and none is beside the extension; {fix}"))
    })
}

/// The extension of a build that embeds none.
fn installed() -> PathBuf {
    let at_build = option_env!("HIQLITE_EXTENSION").map(PathBuf::from);
    at_build.filter(|path| path.is_absolute() && path.exists()).unwrap_or_else(|| "libhiqlite".into())
}

fn variable(name: &str) -> Option<PathBuf> {
    env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from)
}

/// The folder that has the embedded files now.
fn unpack() -> io::Result<PathBuf> {
    static ONE_THREAD: Mutex<()> = Mutex::new(());
    let _held = ONE_THREAD.lock();
    // SAFETY: it has no arguments and cannot fail.
    let user = unsafe { geteuid() };
    // Under sudo these variables can name the folders of another user, who could then replace the files.
    let own = |name| variable(name).filter(|folder| folder.is_absolute() && fs::metadata(folder).is_ok_and(|about| about.uid() == user));
    let mut failures = Vec::new();
    for place in [own("XDG_CACHE_HOME"), own("HOME").map(|home| home.join(".cache")), Some(env::temp_dir())].into_iter().flatten() {
        let private = place.join(format!("libhiqlite-{user}"));
        match unpack_into(&private, user) {
            Ok(folder) => return Ok(folder),
            Err(error) => failures.push(format!("{}: {error}", private.display())),
        }
    }
    let fix = "set XDG_CACHE_HOME to a writable folder of this user, or HIQLITE_EXTENSION to the path of libhiqlite.so";
    Err(io::Error::other(format!("cannot unpack the extension ({}); {fix}", failures.join("; "))))
}

fn unpack_into(private: &Path, user: u32) -> io::Result<PathBuf> {
    let make = |folder: &Path| DirBuilder::new().recursive(true).mode(0o700).create(folder);
    make(private)?;
    let about = fs::symlink_metadata(private)?;
    if !about.is_dir() || about.uid() != user || about.mode() & 0o022 != 0 {
        return Err(io::Error::other("another user can write there"));
    }
    let folder = private.join(BUILD_ID);
    for (name, bytes) in FILES {
        let file = folder.join(name);
        if fs::read(&file).is_ok_and(|found| found == *bytes) {
            continue;
        }
        make(file.parent().unwrap_or(&folder))?;
        // Other processes may be unpacking or running the same file. Those of other containers can have the same process id.
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let partial = folder.join(format!("partial-{}-{}", process::id(), now.as_nanos()));
        let opened = OpenOptions::new().write(true).create_new(true).mode(0o700).open(&partial);
        if let Err(error) = opened.and_then(|mut out| out.write_all(bytes)).and_then(|()| fs::rename(&partial, &file)) {
            let _ = fs::remove_file(&partial);
            return Err(error);
        }
    }
    Ok(folder)
}
