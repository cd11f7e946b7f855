//! What the agent answers in place of verdicts.

use hyper::StatusCode;
use serde::Serialize;

/// An error, as a document. It never contains a key, or anything else that the request has sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct ApiError {
    #[serde(skip)]
    pub(super) status: StatusCode,
    /// A stable name, such as `TIMED_OUT`.
    pub(super) reason: String,
    pub(super) message: String,
}

impl ApiError {
    /// The request is valid, but the list cannot answer.
    pub(super) fn unavailable(reason: &str, message: impl Into<String>) -> Self {
        Self { status: StatusCode::SERVICE_UNAVAILABLE, reason: reason.to_owned(), message: message.into() }
    }
}

/// What can be wrong with a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mistake {
    InvalidRequest,
    ForeignHost,
    WebPage,
    UnknownRoute,
    UnknownSeries,
    WrongMethod,
    SlowBody,
    BodyTooLarge,
    TooManyKeys,
    WrongContentType,
}

impl Mistake {
    pub(super) fn with(self, message: impl Into<String>) -> ApiError {
        let (status, reason) = match self {
            Self::InvalidRequest => (StatusCode::BAD_REQUEST, "INVALID_REQUEST"),
            Self::ForeignHost => (StatusCode::FORBIDDEN, "FOREIGN_HOST"),
            Self::WebPage => (StatusCode::FORBIDDEN, "WEB_PAGE"),
            Self::UnknownRoute => (StatusCode::NOT_FOUND, "UNKNOWN_ROUTE"),
            Self::UnknownSeries => (StatusCode::NOT_FOUND, "UNKNOWN_SERIES"),
            Self::WrongMethod => (StatusCode::METHOD_NOT_ALLOWED, "WRONG_METHOD"),
            Self::SlowBody => (StatusCode::REQUEST_TIMEOUT, "SLOW_BODY"),
            Self::BodyTooLarge => (StatusCode::PAYLOAD_TOO_LARGE, "BODY_TOO_LARGE"),
            Self::TooManyKeys => (StatusCode::PAYLOAD_TOO_LARGE, "TOO_MANY_KEYS"),
            Self::WrongContentType => (StatusCode::UNSUPPORTED_MEDIA_TYPE, "WRONG_CONTENT_TYPE"),
        };
        ApiError { status, reason: reason.to_owned(), message: message.into() }
    }
}
