//! The command `hiqlite` for `cargo install`: the process becomes the program that this crate has embedded.
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    match libhiqlite::extension::command() {
        Ok(program) => {
            let error = Command::new(&program).args(std::env::args_os().skip(1)).exec();
            eprintln!("hiqlite: cannot run {}: {error}", program.display());
        }
        Err(error) => eprintln!("hiqlite: {error}"),
    }
    ExitCode::FAILURE
}
