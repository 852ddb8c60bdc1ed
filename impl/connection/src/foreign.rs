//! Detects other protocols than Kafka's. Their first bytes, read as the size of a message, are a
//! large number.

fn other_protocol(size: i32) -> Option<&'static str> {
    match &size.to_be_bytes() {
        // The record type of a handshake, or of an alert from a peer that has received something
        // other than TLS.
        [0x15 | 0x16, 3, 0..=4, _] => Some("TLS"),
        b"GET " | b"HEAD" | b"POST" | b"PUT " | b"PATC" | b"DELE" | b"OPTI" | b"CONN" | b"PRI "
        | b"HTTP" => Some("HTTP"),
        b"PROX" | b"\r\n\r\n" => Some("the PROXY protocol"),
        _ => None,
    }
}

/// Returns the error message for a request of an invalid size.
pub fn refused_request(size: i32, limit: usize) -> String {
    match other_protocol(size) {
        Some(name) => format!(
            "it speaks {name}, but this listener expects Kafka's protocol without TLS. Set the client's security.protocol to PLAINTEXT or SASL_PLAINTEXT"
        ),
        None => format!(
            "a request claims a size of {size} bytes, and the limit is {limit} (socket.request.max.bytes, or sasl.server.max.receive.size before the authentication)"
        ),
    }
}

/// Returns the error message for a response of an invalid size.
pub(crate) fn refused_response(size: i32, limit: usize) -> String {
    match other_protocol(size) {
        Some(name) => {
            format!(
                "it speaks {name}, but Kafka's protocol without TLS was expected. Set security.protocol to SSL or SASL_SSL, or connect to a listener without TLS"
            )
        }
        None => format!("an answer claims {size} bytes, and at most {limit} are taken"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_may_be_the_beginning_of_another_protocol() {
        for (bytes, protocol) in [
            (*b"\x16\x03\x01\x02", "it speaks TLS, "),
            (*b"GET ", "it speaks HTTP, "),
            (*b"PROX", "it speaks the PROXY protocol, "),
            (*b"\x16\x04\x01\x02", "a request claims a size of 369361154 bytes"),
            (*b"\xff\xff\xff\xff", "a request claims a size of -1 bytes"),
        ] {
            let message = refused_request(i32::from_be_bytes(bytes), 1000);
            assert!(message.starts_with(protocol), "{message}");
        }
        let alert = i32::from_be_bytes(*b"\x15\x03\x03\x00");
        assert!(refused_response(alert, 1000).starts_with("it speaks TLS, "));
    }
}
