//! Wraps the texts of a diagram. SVG cannot do that itself.

/// Returns the approximate width of a text of 11 pixels in the widest of the usual fonts.
pub(super) fn width(text: &str) -> usize {
    let of_letter = |letter| match letter {
        'i' | 'j' | 'l' | 'f' | 'I' | ' ' | '.' | ',' | ':' | ';' | '|' | '\'' | '-' => 4,
        'r' | 't' | '(' | ')' | '[' | ']' => 5,
        'm' | 'w' | 'M' | 'W' | '@' | '%' => 11,
        'a'..='z' | '0'..='9' => 7,
        'A'..='Z' => 8,
        _ => 10,
    };
    text.chars().map(of_letter).sum()
}

/// Wraps a text into lines of at most `max_width` pixels. Nothing is omitted.
pub fn wrapped(text: &str, max_width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for mut word in text.split_whitespace() {
        if let Some(line) = lines.last_mut()
            && width(line) + width(" ") + width(word) <= max_width
        {
            line.push(' ');
            line.push_str(word);
            continue;
        }
        while !word.is_empty() {
            let (line, rest) = word.split_at(split_point(word, max_width));
            lines.push(line.to_owned());
            word = rest;
        }
    }
    lines
}

/// Returns the end of the part of a word that fits into a line. A long name is split before a
/// sign, or a capital that follows no other.
fn split_point(word: &str, max_width: usize) -> usize {
    let (mut used, mut boundary) = (0, None);
    for (at, letter) in word.char_indices() {
        let continues_capitals = letter.is_uppercase() && word[..at].ends_with(char::is_uppercase);
        if at > 0 && !letter.is_lowercase() && !letter.is_ascii_digit() && !continues_capitals {
            boundary = Some(at);
        }
        used += width(&word[at..at + letter.len_utf8()]);
        if used > max_width && at > 0 {
            return boundary.unwrap_or(at);
        }
    }
    word.len()
}
