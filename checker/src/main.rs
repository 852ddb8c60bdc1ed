//! The program `kraftig-check`.

fn main() -> std::process::ExitCode {
    kraftig_checker::run()
}
