//! The program `kraftig-check`.

use kraftig_allocator as _;
use kraftig_node_features as _;

fn main() -> std::process::ExitCode {
    kraftig_checker::run()
}
