//! The head of a response.

/// The status of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are those of HTTP")]
pub enum Status {
    Ok,
    BadRequest,
    Unauthorized,
    Forbidden,
    NotFound,
    MethodNotAllowed,
    BadGateway,
    ServiceUnavailable,
}

impl Status {
    /// Returns the code and the phrase, followed by the headers that the status requires.
    fn text(self) -> &'static str {
        match self {
            Self::Ok => "200 OK",
            Self::BadRequest => "400 Bad Request",
            Self::Unauthorized => "401 Unauthorized\r\nWWW-Authenticate: Bearer",
            Self::Forbidden => "403 Forbidden",
            Self::NotFound => "404 Not Found",
            Self::MethodNotAllowed => "405 Method Not Allowed\r\nAllow: GET, HEAD",
            Self::BadGateway => "502 Bad Gateway",
            Self::ServiceUnavailable => "503 Service Unavailable",
        }
    }
}

/// The head of a response. Every body is text in UTF-8.
#[derive(Clone, Copy, Debug)]
pub struct Head<'a> {
    /// The status.
    pub status: Status,
    /// The type of the body.
    pub media_type: &'a str,
    /// Further headers, each followed by CR and LF.
    pub headers: &'a str,
}

impl Head<'_> {
    /// Returns the head of a response with plain text.
    pub fn plain(status: Status) -> Self {
        Self { status, media_type: "text/plain", headers: "" }
    }

    /// Without a length, the end of the connection ends the body.
    pub(crate) fn encode(self, length: Option<usize>) -> String {
        let Self { status, media_type, headers } = self;
        let length = length.map(|bytes| format!("Content-Length: {bytes}\r\n")).unwrap_or_default();
        format!(
            "HTTP/1.1 {}\r\nContent-Type: {media_type}; charset=utf-8\r\n{length}{headers}\
             X-Content-Type-Options: nosniff\r\nCache-Control: no-store\r\nConnection: close\r\n\r\n",
            status.text()
        )
    }
}
