//! Durations in the format of ISO 8601.

/// Parses `PnDTnHnMn.nS` like Java's `Duration`, and returns milliseconds. The whole and each
/// number may have a sign.
pub fn parse_duration(text: &str) -> Option<i64> {
    let text = text.to_ascii_uppercase();
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(&text).strip_prefix('P')?;
    if unsigned.is_empty() || unsigned.ends_with('T') {
        return None;
    }
    let (days, mut time) = unsigned.split_once('T').unwrap_or((unsigned, ""));
    let times = |number: &str, ms: i64| number.parse::<i64>().ok()?.checked_mul(ms);
    let mut ms = if days.is_empty() { 0 } else { times(days.strip_suffix('D')?, 86_400_000)? };
    for (unit, unit_ms) in [('H', 3_600_000), ('M', 60_000)] {
        if let Some((number, rest)) = time.split_once(unit) {
            ms = ms.checked_add(times(number, unit_ms)?)?;
            time = rest;
        }
    }
    if !time.is_empty() {
        let seconds = time.strip_suffix('S')?;
        let (whole, fraction) = seconds.split_once(['.', ',']).unwrap_or((seconds, ""));
        let is_digit = |c: char| c.is_ascii_digit();
        if !whole.ends_with(is_digit) || fraction.len() > 9 || !fraction.chars().all(is_digit) {
            return None;
        }
        ms = ms.checked_add(format!("{whole}{fraction:0<3.3}").parse().ok()?)?;
    }
    if text.starts_with('-') { ms.checked_neg() } else { Some(ms) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_milliseconds() {
        for (text, ms) in [
            ("P1D", 86_400_000),
            ("PT1H30M", 5_400_000),
            ("pt0.5s", 500),
            ("PT-1,23456S", -1234),
            ("-PT1M", -60_000),
            ("P1DT-1H", 82_800_000),
        ] {
            assert_eq!(parse_duration(text), Some(ms), "{text}");
        }
        for wrong in ["", "P", "PT", "1D", "P1H", "P1DT", "PT.5S", "PT1S1H", "P999999999999999D"] {
            assert_eq!(parse_duration(wrong), None, "{wrong}");
        }
    }
}
