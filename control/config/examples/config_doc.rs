//! Prints `docs/reference/configuration.md`, made from the property table.

fn main() {
    print!("{}", config::markdown());
}
