//! Tests of `commands::link`.

use clap::CommandFactory;
use kraftig_checker::Cli;

#[test]
fn the_help_offers_only_the_models_with_a_link() {
    let cli = Cli::command();
    let models = cli.find_subcommand("link").unwrap().get_subcommands();
    let offered: Vec<_> =
        models.filter(|it| !it.is_hide_set()).map(clap::Command::get_name).collect();
    assert_eq!(offered, ["quorum", "partition", "transaction"]);
}
