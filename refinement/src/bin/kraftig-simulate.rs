//! The program `kraftig-simulate`.

fn main() -> std::process::ExitCode {
    kraftig_refinement::run()
}
