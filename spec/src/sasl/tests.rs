use std::sync::Arc;

use super::*;

const NOW: i64 = 1_000_000;

/// A server with the users alice and bob, whose passwords are "secret".
struct Server {
    state: State,
    rules: Rules,
    now_ms: i64,
}

impl Server {
    /// Creates a server whose sessions have this limit.
    fn new(max_session_ms: i64) -> Self {
        let mechanisms = Mechanism::ALL.map(|mechanism| (mechanism, max_session_ms)).into();
        Self { state: State::default(), rules: Rules { mechanisms }, now_ms: NOW }
    }

    /// Processes an event and all lookups that follow from it.
    fn step(&mut self, event: Event) -> Action {
        match step(&mut self.state, &self.rules, event, self.now_ms) {
            Action::LookUp(lookup) => self.step(Event::Found(find(&lookup))),
            action => action,
        }
    }

    fn handshake(&mut self, version: i16, mechanism: &str) -> Action {
        self.step(Event::Handshake { version, mechanism: mechanism.to_owned() })
    }

    fn token(&mut self, token: &[u8]) -> Action {
        self.step(Event::Token(Secret(token.to_vec())))
    }

    /// Authenticates a client. Returns the last action.
    fn log_in(&mut self, login: &Login) -> Action {
        assert_eq!(
            self.handshake(1, login.mechanism().name()),
            Action::Respond(Response::Handshake)
        );
        let (mut client, mut token) = ClientExchange::start(login, "client-nonce");
        loop {
            let action = self.token(&token);
            match &action {
                Action::Respond(Response::Token { token: answer, .. }) => {
                    token = client.receive(&answer.0).unwrap().expect("the client continues");
                }
                Action::Accept(_, Response::Token { token: answer, .. }) => {
                    assert_eq!(client.receive(&answer.0), Ok(None));
                    return action;
                }
                _ => return action,
            }
        }
    }
}

fn find(lookup: &Lookup) -> Found {
    let credential = |hash: ScramHash| Arc::new(hash.credential("secret", vec![1, 2], 4096));
    let nonce = "server-nonce".to_owned();
    match lookup {
        Lookup::Password { username } if ["alice", "bob"].contains(&username.as_str()) => {
            Found::Password(Secret("secret".to_owned()))
        }
        Lookup::Scram { hash, username } if ["alice", "b,o=b"].contains(&username.as_str()) => {
            Found::Scram { credential: credential(*hash), nonce }
        }
        Lookup::DelegationToken { hash, id } if id == "token" => {
            let owner = TokenOwner { name: "alice".to_owned(), valid_for_ms: 500 };
            Found::DelegationToken { credential: credential(*hash), nonce, owner }
        }
        Lookup::OauthToken(token) if token.0 == "valid" => {
            Found::OauthClaims(TokenOwner { name: "alice".to_owned(), valid_for_ms: 700 })
        }
        Lookup::OauthToken(_) => Found::OauthError(r#"{"status":"invalid_token"}"#.to_owned()),
        _ => Found::Nothing,
    }
}

fn plain(username: &str, password: &str) -> Login {
    Login::Plain { username: username.to_owned(), password: password.to_owned() }
}

fn scram(username: &str, password: &str, is_token: bool) -> Login {
    let (username, password) = (username.to_owned(), password.to_owned());
    Login::Scram { mechanism: Mechanism::ScramSha512, username, password, is_token }
}

fn oauth(token: &str) -> Login {
    Login::OauthBearer { token: token.to_owned() }
}

/// Returns the user and the duration of the session.
fn accepted(action: &Action) -> (&str, bool, i64) {
    let Action::Accept(user, Response::Token { session_lifetime_ms, .. }) = action else {
        panic!("{action:?}")
    };
    (&user.name, user.by_token, *session_lifetime_ms)
}

/// Returns the message that the client receives and the log contains.
fn refused(action: Action) -> String {
    match action {
        Action::Refuse { response: Some(Response::Failure(message)), reason } => {
            assert_eq!(message, reason);
            message
        }
        action => panic!("{action:?}"),
    }
}

#[test]
fn clients_authenticate_by_each_mechanism() {
    for (login, max_session_ms, expected) in [
        (plain("alice", "secret"), 0, ("alice", false, 0)),
        (plain("alice", "secret"), 900, ("alice", false, 900)),
        (scram("b,o=b", "secret", false), 0, ("b,o=b", false, 0)),
        (scram("token", "secret", true), 0, ("alice", true, 500)),
        (scram("token", "secret", true), 900, ("alice", true, 500)),
        (oauth("valid"), 0, ("alice", false, 700)),
        (oauth("valid"), 600, ("alice", false, 600)),
    ] {
        let mut server = Server::new(max_session_ms);
        assert_eq!(accepted(&server.log_in(&login)), expected);
        assert_eq!(server.step(Event::Request), Action::Serve);
    }
}

#[test]
fn failures_have_the_messages_of_kafka() {
    let invalid = "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-512";
    for (login, message) in [
        (plain("alice", "wrong"), "Authentication failed: Invalid username or password"),
        (plain("carol", "secret"), "Authentication failed: Invalid username or password"),
        (plain("alice", ""), "Authentication failed: password not specified"),
        (plain("", "secret"), "Authentication failed: username not specified"),
        (scram("alice", "wrong", false), invalid),
        (scram("carol", "secret", false), invalid),
        (scram("alice", "secret", true), invalid),
        (scram("token", "secret", false), invalid),
        (oauth("invalid"), r#"{"status":"invalid_token"}"#),
    ] {
        let mut server = Server::new(0);
        assert_eq!(refused(server.log_in(&login)), message);
        assert!(matches!(server.step(Event::Request), Action::Refuse { response: None, .. }));
    }
    for (mechanism, token, message) in [
        (
            "PLAIN",
            &b"bob\0alice\0secret"[..],
            "Authentication failed: Client requested an authorization id that is different from username",
        ),
        ("PLAIN", b"alice\0secret", "Invalid SASL/PLAIN response: expected 3 tokens, got 2"),
        ("PLAIN", b"\0alice\0secret\0\0", "Invalid SASL/PLAIN response: expected 3 tokens, got 4"),
        (
            "SCRAM-SHA-512",
            b"n,a=bob,n=alice,r=x",
            "Authentication failed: Client requested an authorization id that is different from username",
        ),
        ("SCRAM-SHA-512", b"y,,n=alice,r=x", invalid),
        ("SCRAM-SHA-512", b"n,,m=x,n=alice,r=x", invalid),
        ("SCRAM-SHA-512", b"n,,n=alice,r=", invalid),
        ("SCRAM-SHA-512", b"\xff", invalid),
        (
            "OAUTHBEARER",
            b"n,a=bob,\x01auth=Bearer valid\x01\x01",
            "Authentication failed: Client requested an authorization id (bob) that is different from the token's principal name (alice)",
        ),
        (
            "OAUTHBEARER",
            b"n,,\x01\x01",
            "Authentication failed during authentication due to invalid credentials with SASL mechanism OAUTHBEARER",
        ),
    ] {
        let mut server = Server::new(0);
        server.handshake(1, mechanism);
        assert_eq!(refused(server.token(token)), message);
    }
}

#[test]
fn requests_before_the_authentication_close_the_connection() {
    let api_versions = || Event::ApiVersions { is_supported: true };
    let mut server = Server::new(0);
    assert_eq!(server.step(Event::ApiVersions { is_supported: false }), Action::Serve);
    assert_eq!(server.step(api_versions()), Action::Serve);
    assert!(matches!(server.step(api_versions()), Action::Refuse { response: None, .. }));
    assert!(matches!(server.handshake(1, "PLAIN"), Action::Refuse { response: None, .. }));

    let mut server = Server::new(0);
    assert!(matches!(server.step(Event::Request), Action::Refuse { response: None, .. }));

    let mut server = Server::new(0);
    server.handshake(1, "PLAIN");
    let illegal = Some(Response::IllegalState);
    assert!(
        matches!(server.step(Event::Request), Action::Refuse { response, .. } if response == illegal)
    );

    let mut server = Server::new(0);
    let unsupported = Some(Response::UnsupportedMechanism);
    assert_eq!(
        server.handshake(1, "plain\n"),
        Action::Refuse {
            response: unsupported,
            reason: "Unsupported SASL mechanism plain\n".to_owned()
        }
    );
}

#[test]
fn tokens_have_no_header_after_the_first_version_of_the_handshake() {
    let mut server = Server::new(0);
    server.handshake(0, "PLAIN");
    assert!(server.state.expects_bare_token());
    assert!(matches!(server.token(b"\0alice\0wrong"), Action::Refuse { response: None, .. }));
    let mut server = Server::new(0);
    server.handshake(0, "PLAIN");
    server.token(b"\0alice\0secret");
    assert!(!server.state.expects_bare_token());
    assert_eq!(server.step(Event::Request), Action::Serve);
}

#[test]
fn sessions_expire_unless_the_client_authenticates_again() {
    let mut server = Server::new(2000);
    server.log_in(&plain("alice", "secret"));
    server.now_ms += 1999;
    assert_eq!(accepted(&server.log_in(&plain("alice", "secret"))), ("alice", false, 2000));
    server.now_ms += 999;
    // Too early: the handler of SaslHandshake responds with an error.
    assert_eq!(server.handshake(1, "PLAIN"), Action::Serve);
    server.now_ms += 1000;
    assert_eq!(server.step(Event::Request), Action::Serve);
    server.now_ms += 1;
    assert_eq!(server.step(Event::Request), Action::Expire);
}

#[test]
fn an_expired_session_can_be_renewed() {
    let mut server = Server::new(2000);
    server.log_in(&plain("alice", "secret"));
    server.now_ms += 9000;
    server.log_in(&plain("alice", "secret"));
    assert_eq!(server.step(Event::Request), Action::Serve);
}

#[test]
fn the_user_and_the_mechanism_of_a_connection_cannot_change() {
    let mut server = Server::new(2000);
    server.log_in(&plain("alice", "secret"));
    assert_eq!(
        refused(server.log_in(&plain("bob", "secret"))),
        "Cannot change principals during re-authentication from User.alice: User.bob"
    );
    let mut server = Server::new(2000);
    server.log_in(&plain("alice", "secret"));
    let Action::Refuse { response: None, reason } = server.log_in(&scram("alice", "secret", false))
    else {
        panic!("the mechanism has changed")
    };
    assert_eq!(
        reason,
        "SASL mechanism 'SCRAM-SHA-512' requested by client is not supported for re-authentication of mechanism 'PLAIN'"
    );
}

#[test]
fn without_a_limit_there_is_no_second_authentication() {
    let mut server = Server::new(0);
    server.log_in(&plain("alice", "secret"));
    server.now_ms += 5000;
    // The handlers respond with an error.
    assert_eq!(server.handshake(1, "PLAIN"), Action::Serve);
    assert_eq!(server.token(b"\0alice\0secret"), Action::Serve);
}

/// The example in RFC 7677, section 3.
#[test]
fn scram_messages_are_those_of_the_standard() {
    let login = Login::Scram {
        mechanism: Mechanism::ScramSha256,
        username: "user".to_owned(),
        password: "pencil".to_owned(),
        is_token: false,
    };
    let (mut client, first) = ClientExchange::start(&login, "rOprNGfwEbeRWgbNEkqO");
    assert_eq!(first, b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
    let challenge =
        b"r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
    let proof = client.receive(challenge).unwrap().unwrap();
    assert_eq!(
        proof,
        b"c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
    );
    let signature = b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";
    assert_eq!(client.receive(signature), Ok(None));
}

#[test]
fn clients_reject_a_server_that_does_not_know_the_password() {
    let challenge = |text: &str| {
        let (mut client, _) = ClientExchange::start(&scram("alice", "secret", false), "abc");
        client.receive(text.as_bytes()).map(|_| client)
    };
    for wrong in [
        "r=abc,s=AQI=,i=4096",
        "r=other,s=AQI=,i=4096",
        "r=abcd,s=AQI=,i=1",
        "r=abcd,s=AQI=,i=2000000000",
        "r=abcd,s=AQI=,i=-1",
        "r=abcd,s=A,i=4096",
        "",
    ] {
        assert!(challenge(wrong).is_err(), "{wrong}");
    }
    for wrong in ["", "v=", "v=AAAA", "e=other-error"] {
        let mut client = challenge("r=abcd,s=AQI=,i=4096").unwrap();
        assert!(client.receive(wrong.as_bytes()).is_err(), "{wrong}");
    }
}

#[test]
fn secrets_are_not_shown() {
    let token = Event::Token(Secret(b"\0alice\0secret".to_vec()));
    let mut server = Server::new(0);
    server.handshake(1, "PLAIN");
    let shown = format!("{token:?}");
    let lookup = step(&mut server.state, &server.rules, token, NOW);
    let shown = format!("{shown} {:?} {lookup:?}", server.state);
    assert!(!shown.contains("secret") && !shown.contains("115"), "{shown}");
}
