//! `kraftig troubleshoot`: the manual's page of remedies, for machines that lack the manual.

use std::process::ExitCode;

use clap::Args;
use kraftig_tools_common::output::{Failure, Output, fail};

const PAGE: &str = include_str!("../../../../docs/troubleshooting.md");

#[derive(Args)]
pub(crate) struct Troubleshoot {
    /// The section, as in the links to troubleshooting.md
    section: Option<String>,
}

impl Troubleshoot {
    pub(crate) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        match self.section {
            None => sections().for_each(|(name, _)| out.line(name)),
            Some(name) => match section(&name) {
                Some(text) => out.line(text),
                None => {
                    return fail(format!("{name} is no section. kraftig troubleshoot lists them."));
                }
            },
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Returns the name of the section to which a link leads.
pub(crate) fn name_in(link: &str) -> &str {
    link.rsplit('#').next().unwrap_or(link)
}

/// Returns the Markdown of a section, whose first line is its title.
pub(crate) fn section(link: &str) -> Option<&'static str> {
    sections().find(|(name, _)| name == name_in(link)).map(|(_, text)| text.trim_end())
}

fn sections() -> impl Iterator<Item = (String, &'static str)> {
    PAGE.split("\n## ").skip(1).map(|text| {
        let title = text.lines().next().unwrap_or_default().to_lowercase().replace(' ', "-");
        (title.replace(|it: char| !it.is_alphanumeric() && it != '-', ""), text)
    })
}
