//! `kraftig install-tools`: creates links with the names of Kafka's scripts, and configurations to
//! start from.

use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use kraftig_tools_common::output::{Failure, Output, fail};

use crate::kafka::names;

/// The configurations in `config/kraft` of the archive of Kafka 3, which have static voters.
const CONFIGS: [(&str, &str); 3] = [
    ("server.properties", include_str!("../../../../config/kraft/server.properties")),
    ("controller.properties", include_str!("../../../../config/kraft/controller.properties")),
    ("broker.properties", include_str!("../../../../config/kraft/broker.properties")),
];

#[derive(Args)]
pub(crate) struct InstallTools {
    /// A directory, such as /usr/local/bin. It is created if necessary
    dir: PathBuf,
    /// Arrange DIR like Kafka's archive: the links in bin, and configurations to start from in
    /// config (dynamic voters, as in Kafka 4) and config/kraft (static voters, as in Kafka 3).
    /// Existing configurations are not changed
    #[arg(long)]
    with_config: bool,
}

impl InstallTools {
    pub(crate) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        let mut foreign = Vec::new();
        if self.with_config {
            let bin = self.dir.join("bin");
            fs::create_dir_all(&bin).map_err(|error| cannot_create(&bin, &error))?;
            install_configs(&self.dir, out)?;
            install_links(&bin, &mut foreign, out)?;
        } else {
            fs::create_dir_all(&self.dir).map_err(|error| cannot_create(&self.dir, &error))?;
            install_links(&self.dir, &mut foreign, out)?;
        }
        if foreign.is_empty() {
            return Ok(ExitCode::SUCCESS);
        }
        fail(format!(
            "These files are not links to kraftig and were not replaced: {}",
            foreign.join(", ")
        ))
    }
}

fn cannot_create(path: &Path, error: &std::io::Error) -> Failure {
    Failure(format!("Cannot create {}: {error}", path.display()))
}

/// Creates the configurations that do not exist.
fn install_configs(dir: &Path, out: &mut Output) -> Result<(), Failure> {
    let configs = dir.join("config/kraft");
    fs::create_dir_all(&configs).map_err(|error| cannot_create(&configs, &error))?;
    for (name, text) in CONFIGS {
        install_config(&configs.join(name), text, out)?;
        install_config(&dir.join("config").join(name), &with_dynamic_voters(text), out)?;
    }
    // Confluent's archive has the same files in etc/kafka.
    let etc = dir.join("etc");
    let link = etc.join("kafka");
    match fs::create_dir_all(&etc).and_then(|()| symlink("../config", &link)) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(cannot_create(&link, &error)),
        _ => Ok(()),
    }
}

/// Converts one of [`CONFIGS`] to its counterpart in the archive of Kafka 4.
fn with_dynamic_voters(text: &str) -> String {
    text.replace("controller.quorum.voters=1@", "controller.quorum.bootstrap.servers=")
}

fn install_config(path: &Path, text: &str, out: &mut Output) -> Result<(), Failure> {
    match File::create_new(path).and_then(|mut file| file.write_all(text.as_bytes())) {
        Ok(()) => out.line(path.display()),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
        Err(error) => return Err(cannot_create(path, &error)),
    }
    Ok(())
}

/// Creates the links in a directory. Adds files that are not links to kraftig to `foreign`.
fn install_links(dir: &Path, foreign: &mut Vec<String>, out: &mut Output) -> Result<(), Failure> {
    let program = kraftig_host::os::current_program()?;
    // Within one directory, links remain valid when the directory is moved or packaged.
    let is_here =
        program.parent().and_then(|dir| dir.canonicalize().ok()) == dir.canonicalize().ok();
    let target = program.file_name().filter(|_| is_here).map_or(program.clone(), PathBuf::from);
    for (script, _) in names::scripts() {
        for name in [format!("kafka-{script}"), format!("kafka-{script}.sh")] {
            let link = dir.join(name);
            if install(&link, &target)? {
                out.line(link.display());
            } else {
                foreign.push(link.display().to_string());
            }
        }
    }
    Ok(())
}

/// Creates a link, or replaces one to a program with the name of the target. Returns false if there
/// is any other file.
fn install(link: &Path, target: &Path) -> Result<bool, Failure> {
    match symlink(target, link) {
        Ok(()) => return Ok(true),
        Err(error) if error.kind() != ErrorKind::AlreadyExists => {
            return Err(cannot_create(link, &error));
        }
        Err(_) => {}
    }
    match fs::read_link(link) {
        Ok(old) if old == target => Ok(true),
        Ok(old) if old.file_name() == target.file_name() => {
            let replaced = fs::remove_file(link).and_then(|()| symlink(target, link));
            replaced.map(|()| true).map_err(|error| cannot_create(link, &error))
        }
        _ => Ok(false),
    }
}
