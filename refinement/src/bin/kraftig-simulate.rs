//! The program `kraftig-simulate`.

use kraftig_node_features as _;

fn main() -> std::process::ExitCode {
    kraftig_refinement::run()
}
