//! Builds the extension and the command with CMake, for src/extension.rs to embed. It builds nothing where the extension is there already.
use std::collections::hash_map::DefaultHasher;
use std::error::Error;
use std::hash::Hasher;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const FILES: [&str; 4] = ["lib/libhiqlite-core.so", "lib/libhiqlite-preload.so", "bin/hiqlite", "lib/libhiqlite.so"];
const WITHOUT_A_BUILD: &str = "install the package libsqlite3-mod-hiqlite, or set HIQLITE_EXTENSION to the path of libhiqlite.so";

/// The C++ source. `None`: the extension is not built.
fn source() -> Result<Option<PathBuf>> {
    println!("cargo:rerun-if-env-changed=HIQLITE_EXTENSION");
    if env::var_os("HIQLITE_EXTENSION").is_some_and(|path| !path.is_empty()) || env::var_os("DOCS_RS").is_some() {
        return Ok(None);
    }
    let debian = format!("/usr/lib/{}-linux-gnu/libhiqlite.so", env::var("CARGO_CFG_TARGET_ARCH")?);
    if Path::new(&debian).exists() {
        println!("cargo:rerun-if-changed={debian}");
        return Ok(None);
    }
    let target = env::var("TARGET")?;
    if target != env::var("HOST")? {
        println!("cargo:warning=the extension is not built for {target}; where the program runs, {WITHOUT_A_BUILD}");
        return Ok(None);
    }
    // In a .crate file, and in the repository.
    let package = PathBuf::from(env::var("CARGO_MANIFEST_DIR")?);
    let found = ["source", "../.."].map(|place| package.join(place)).into_iter().find(|place| place.join("scripts/copy-source").exists());
    if found.is_none() {
        println!("cargo:warning=this copy of the crate lacks the source of the extension; {WITHOUT_A_BUILD}");
    }
    Ok(found)
}

/// What the script prints. cargo shows its errors.
fn run(script: &Path, folder: &Path) -> Result<String> {
    // cargo's job server is not passed on: the script takes the number of jobs from NUM_JOBS.
    let done = Command::new("sh").arg(script).arg(folder).env_remove("MAKEFLAGS").stderr(Stdio::inherit()).output()?;
    let printed = String::from_utf8_lossy(&done.stdout).into_owned();
    if !done.status.success() {
        eprint!("{printed}");
        return Err(format!("the extension was not built; the reason is above. To skip this build, {WITHOUT_A_BUILD}").into());
    }
    Ok(printed)
}

fn build() -> Result<()> {
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let mut files = String::new();
    let mut hash = DefaultHasher::new();
    if let Some(source) = source()? {
        let copy = out.join("source");
        for name in run(&source.join("scripts/copy-source"), &copy)?.lines() {
            println!("cargo:rerun-if-changed={}", source.join(name).display());
        }
        run(&copy.join("scripts/bundle"), &out)?;
        for name in FILES {
            hash.write(&fs::read(out.join(name))?);
            files += &format!("({name:?}, include_bytes!({:?})),", out.join(name));
        }
    }
    let text = format!("static FILES: &[(&str, &[u8])] = &[{files}];\nconst BUILD_ID: &str = \"{:016x}\";\n", hash.finish());
    Ok(fs::write(out.join("embedded.rs"), text)?)
}

fn main() {
    if let Err(error) = build() {
        eprintln!("libhiqlite: {error}");
        std::process::exit(1);
    }
}
