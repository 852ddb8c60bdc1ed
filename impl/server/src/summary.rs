//! Lists of changes for log messages, with a limited length.

use std::fmt::{self, Display};

/// Maximum number of subjects that are listed by name. Further ones are only counted.
const MAX_NAMED: usize = 5;

/// The subjects of one kind of change, such as topics, with the number of changed partitions of
/// each.
#[derive(Debug, Default)]
pub(crate) struct Summary {
    named: Vec<(String, usize)>,
    others: usize,
    last: String,
}

impl Summary {
    /// Adds a subject without partitions.
    pub(crate) fn add(&mut self, subject: &str) {
        self.add_partitions(subject, 0);
    }

    /// Adds partitions of a topic. Partitions of the same topic must be added consecutively.
    pub(crate) fn add_partitions(&mut self, topic: &str, count: usize) {
        if self.is_empty() || self.last != topic {
            topic.clone_into(&mut self.last);
            if self.named.len() < MAX_NAMED {
                self.named.push((topic.to_owned(), 0));
            } else {
                self.others += 1;
            }
        }
        self.add_to_last(count);
    }

    /// Adds partitions of the last topic.
    pub(crate) fn add_to_last(&mut self, count: usize) {
        if self.others == 0
            && let Some((_, partitions)) = self.named.last_mut()
        {
            *partitions += count;
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.named.is_empty()
    }
}

impl Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (subject, partitions)) in self.named.iter().enumerate() {
            let separator = if index == 0 { "" } else { ", " };
            write!(f, "{separator}{subject}")?;
            match partitions {
                0 => {}
                1 => write!(f, " (1 partition)")?,
                _ => write!(f, " ({partitions} partitions)")?,
            }
        }
        match self.others {
            0 => Ok(()),
            others => write!(f, " and {others} more"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_names_few_and_counts_the_others() {
        let mut summary = Summary::default();
        assert!(summary.is_empty());
        summary.add("broker 1");
        assert_eq!(summary.to_string(), "broker 1");
        for topic in 0..100_000 {
            let topic = format!("t{topic}");
            summary.add_partitions(&topic, 1);
            summary.add_partitions(&topic, 2);
        }
        assert_eq!(
            summary.to_string(),
            "broker 1, t0 (3 partitions), t1 (3 partitions), t2 (3 partitions), t3 (3 partitions) and 99996 more"
        );
    }
}
