//! The value of `--since`: an age or a date.

use std::str::FromStr;

use kraftig_tools_common::dates::parse_date;
use kraftig_tools_common::time::now_ms;
use regex::Regex;

const UNITS_MS: [(char, i64); 4] =
    [('s', 1000), ('m', 60_000), ('h', 3_600_000), ('d', 86_400_000)];
/// A date of RFC 3339, whose later parts are optional.
const DATE: &str = r"^([0-9]{4}-[0-9]{2}-[0-9]{2})(?:[T ]([0-9]{1,2}:[0-9]{2})(?::([0-9]{2})(?:[.,]([0-9]+))?)?)? ?(Z|[+-][0-9:]+)?$";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Since {
    /// In milliseconds since 1970.
    pub(super) time_ms: i64,
    /// Whether it is a date that the user may have meant in local time.
    pub(super) lacks_zone: bool,
}

impl FromStr for Since {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let of_age = age_ms(text).map(|age| Self { time_ms: now_ms() - age, lacks_zone: false });
        of_age.or_else(|| date(text)).or_else(|| timestamp(text)).ok_or(
            "write whole numbers with the units s, m, h or d, for example 10m or 1h30m, or a date \
             such as 2026-01-31T08:00Z",
        )
    }
}

fn age_ms(text: &str) -> Option<i64> {
    let add = |sum: i64, part: &str| {
        let (number, unit_ms) =
            UNITS_MS.iter().find_map(|(unit, ms)| Some((part.strip_suffix(*unit)?, ms)))?;
        sum.checked_add(i64::from(number.parse::<u32>().ok()?) * unit_ms)
    };
    text.split_inclusive(char::is_alphabetic).try_fold(0, add).filter(|_| !text.is_empty())
}

/// Milliseconds since 1970 have 13 digits. A shorter number may be meant as seconds, or as an age.
fn timestamp(text: &str) -> Option<Since> {
    let time_ms = text.parse().ok().filter(|ms| text.len() == 13 && *ms > 0)?;
    Some(Since { time_ms, lacks_zone: false })
}

fn date(text: &str) -> Option<Since> {
    let found = Regex::new(DATE).expect("the pattern is valid").captures(text)?;
    let part = |index, default| found.get(index).map_or(default, |it| it.as_str());
    let (day, minute, second) = (part(1, ""), part(2, "00:00"), part(3, "00"));
    let (fraction, zone) = (part(4, ""), part(5, ""));
    let time_ms = parse_date(&format!("{day}T{minute}:{second}.{fraction:0<3.3}{zone}")).ok()?;
    Some(Since { time_ms, lacks_zone: zone.is_empty() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_later_parts_of_a_date_are_optional() {
        for (text, time_ms, lacks_zone) in [
            ("1700000000001", 1_700_000_000_001, false),
            ("1970-01-02", 86_400_000, true),
            ("1970-01-01 0:01", 60_000, true),
            ("1970-01-01T01:00+01:00", 0, false),
            ("1970-01-01T00:00:01.5Z", 1500, false),
            ("1970-01-01 00:00:00,123456 -0100", 3_600_123, false),
        ] {
            assert_eq!(text.parse(), Ok(Since { time_ms, lacks_zone }), "{text}");
        }
        for text in ["1970-02-30", "1970-01-01T25:00", "1970-01-01T00:00+1", "01.02.1970", "1970"] {
            assert!(text.parse::<Since>().is_err(), "{text}");
        }
    }
}
