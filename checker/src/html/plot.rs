//! Draws the number of new states per level as a bar chart.

use std::fmt::Write as _;

use crate::report::grouped;

const WIDTH: f64 = 1160.0;
const HEIGHT: f64 = 240.0;
const LEFT: f64 = 48.0;
const TOP: f64 = 22.0;
const BOTTOM: f64 = 36.0;
/// Width of a label above or below a bar.
const LABEL: f64 = 38.0;

/// Returns a bar for each level, and a summary.
pub fn levels(levels: &[u64]) -> String {
    let max = levels.iter().copied().max().unwrap_or(1).max(1);
    let peak = levels.iter().position(|count| *count == max).unwrap_or(0);
    let slot = (WIDTH - LEFT) / drawn(levels.len().max(1) as u64);
    let bar = (slot * 0.76).min(56.0);
    let base = HEIGHT - BOTTOM;
    let height = |count: u64| (base - TOP) * drawn(count) / drawn(max);
    let mut svg = format!(
        "<svg class=\"levels\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" role=\"img\" aria-label=\"New states of each level\">\n"
    );
    for tick in ticks(max) {
        let y = base - height(tick);
        let _ = writeln!(
            svg,
            "<line class=\"grid\" x1=\"{LEFT}\" x2=\"{WIDTH}\" y1=\"{y:.1}\" y2=\"{y:.1}\"/><text class=\"tick\" x=\"{:.1}\" y=\"{:.1}\">{}</text>",
            LEFT - 8.0,
            y + 4.0,
            compact(tick)
        );
    }
    let every = (LABEL * 0.65 / slot).ceil().max(1.0) as usize;
    for (level, count) in levels.iter().enumerate() {
        let middle = LEFT + slot * (drawn(level as u64) + 0.5);
        // A level with a single state should be visible.
        let tall = height(*count).max(1.5);
        let _ = write!(
            svg,
            "<g class=\"level\"><title>level {level}: {} new states</title><rect x=\"{:.1}\" y=\"{:.1}\" width=\"{bar:.1}\" height=\"{tall:.1}\" rx=\"1.5\"/>",
            grouped(*count),
            middle - bar / 2.0,
            base - tall
        );
        if slot >= LABEL || level == peak {
            let y = base - tall - 6.0;
            let _ = write!(
                svg,
                "<text class=\"value\" x=\"{middle:.1}\" y=\"{y:.1}\">{}</text>",
                compact(*count)
            );
        }
        if level % every == 0 {
            let _ = write!(
                svg,
                "<text class=\"name\" x=\"{middle:.1}\" y=\"{:.1}\">{level}</text>",
                base + 16.0
            );
        }
        svg.push_str("</g>\n");
    }
    let _ = writeln!(
        svg,
        "<text class=\"axis\" x=\"{:.1}\" y=\"{:.1}\">steps from the initial state</text>\n</svg>",
        f64::midpoint(LEFT, WIDTH),
        HEIGHT - 3.0
    );
    let _ = writeln!(
        svg,
        "<p class=\"note\">{} levels; most new states in level {peak}: {}.</p>",
        levels.len(),
        grouped(max)
    );
    svg
}

/// Converts a number for drawing.
#[allow(clippy::cast_precision_loss, reason = "a pixel is far less exact")]
pub(super) fn drawn(number: u64) -> f64 {
    number as f64
}

/// Returns up to five round numbers up to `max`, the largest first.
pub fn ticks(max: u64) -> Vec<u64> {
    let mut step = 1;
    while max / step > 5 {
        // 1, 2, 5, 10, 20, 50 ...
        step = if step.to_string().starts_with('2') { step / 2 * 5 } else { step * 2 };
    }
    (0..=max / step).rev().map(|tick| tick * step).collect()
}

/// Formats `1234567` as `1.2M`. Numbers of up to four digits are unchanged.
pub fn compact(number: u64) -> String {
    let units = [(1_000_000_000, "G"), (1_000_000, "M"), (1_000, "k")];
    let Some((unit, name)) = units.into_iter().find(|(unit, _)| number >= *unit) else {
        return number.to_string();
    };
    match (number / unit, number % unit * 10 / unit) {
        _ if number < 10_000 => grouped(number),
        (whole @ 0..=9, tenth @ 1..) => format!("{whole}.{tenth}{name}"),
        (whole, _) => format!("{whole}{name}"),
    }
}
