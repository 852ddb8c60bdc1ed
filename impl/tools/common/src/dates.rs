//! Dates and durations in the formats of Java.

use regex::{Captures, Regex};
use time::{Date, Month};

/// Parses `YYYY-MM-DDThh:mm:ss.sss` with an optional time zone, which is UTC by default. Returns
/// milliseconds since 1970.
pub fn parse_date(text: &str) -> Result<i64, String> {
    let pattern = r"^([0-9]{4})-([0-9]{1,2})-([0-9]{1,2})T([0-9]{1,2}):([0-9]{1,2}):([0-9]{1,2})(?:\.([0-9]{1,3}))?(?:Z|([+-][0-9]{2}):?([0-9]{2})?)?$";
    // As in Java, the digits after the period are a number of milliseconds.
    let wrong =
        || "write it as YYYY-MM-DDThh:mm:ss.sss, for example 2026-01-31T08:00:00.000".to_owned();
    let found = captures(pattern, text).ok_or_else(wrong)?;
    let number = |index| number(&found, index);
    // The pattern limits the year to four digits, and these fields to two.
    let [month, day, hour, minute, second] = [2, 3, 4, 5, 6].map(|index| number(index) as u8);
    let local = Month::try_from(month)
        .and_then(|month| Date::from_calendar_date(number(1) as i32, month, day))
        .and_then(|date| date.with_hms(hour, minute, second))
        .map_err(|_| wrong())?;
    let sign = if found.get(8).is_some_and(|zone| zone.as_str().starts_with('-')) { -1 } else { 1 };
    let zone_minutes = number(8) * 60 + sign * number(9);
    Ok((local.as_utc().unix_timestamp() - zone_minutes * 60) * 1000 + number(7))
}

/// Parses `PnDTnHnMnS` and returns milliseconds.
pub fn parse_duration(text: &str) -> Result<i64, String> {
    kraftig_client::parse_duration(text)
        .ok_or_else(|| "write it as PnDTnHnMnS, for example P7D or PT1H30M".to_owned())
}

fn captures<'a>(pattern: &str, text: &'a str) -> Option<Captures<'a>> {
    Regex::new(pattern).ok()?.captures(text)
}

/// Returns a number, or 0 if it is omitted.
fn number(found: &Captures<'_>, index: usize) -> i64 {
    found.get(index).and_then(|digits| digits.as_str().parse().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_milliseconds() {
        for (text, ms) in [
            ("1970-01-01T00:00:00.000", 0),
            ("1970-1-1T0:0:1.5", 1005),
            ("2024-02-29T12:30:15.250Z", 1_709_209_815_250),
            ("2024-03-01T00:00:00.000+02:00", 1_709_244_000_000),
            ("2023-12-31T23:59:59.999-0130", 1_704_072_599_999),
            ("9999-12-31T23:59:59.999-9999", 253_402_663_139_999),
        ] {
            assert_eq!(parse_date(text), Ok(ms), "{text}");
        }
        for wrong in [
            "",
            "2024-01-01",
            "2023-02-29T00:00:00.000",
            "2024-13-01T00:00:00.000",
            "2024-01-01T24:00:00.000",
        ] {
            assert!(parse_date(wrong).is_err(), "{wrong}");
        }
    }
}
