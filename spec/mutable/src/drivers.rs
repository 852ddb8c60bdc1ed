//! The items for the known bugs of drivers. A driver runs on several threads, so a bug is enabled
//! for the whole process.

use std::fmt::Write as _;

use crate::Bug;

/// Returns the source of the module `mutant` of a crate with these bugs.
pub(crate) fn items(bugs: &[Bug]) -> String {
    let (mut rows, mut names) = (String::new(), String::new());
    for (index, Bug { variant, name, description, expected, .. }) in bugs.iter().enumerate() {
        let [expected] = &expected[..] else { panic!("{variant}: expected one result") };
        let _ = writeln!(rows, "({name}, {description}, {expected}),");
        let _ = writeln!(names, "pub(crate) const {variant}: Bug = Bug({index});");
    }
    format!(
        r#"
        /// The name, the description and the expected result of each known bug.
        pub const ALL: &[(&str, &str, &str)] = &[{rows}];

        static ENABLED: std::sync::OnceLock<usize> = std::sync::OnceLock::new();

        /// Enables a bug for the rest of the process. Returns `false` if there is no such bug, or
        /// if one is enabled already.
        pub fn enable(name: &str) -> bool {{
            let index = ALL.iter().position(|bug| bug.0 == name);
            index.is_some_and(|index| ENABLED.set(index).is_ok())
        }}

        #[allow(non_upper_case_globals, reason = "they are used like the variants of a protocol")]
        pub(crate) mod names {{
            pub(crate) struct Bug(usize);

            impl Bug {{
                pub(crate) fn is_on(&self) -> bool {{
                    super::ENABLED.get() == Some(&self.0)
                }}
            }}

            {names}
        }}
        "#
    )
}
