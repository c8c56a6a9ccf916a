//! Requests and answers about users, their rights and the audit log.

mod problem;
mod problem_code;

pub use self::problem::{Problem, Written};
pub use self::problem_code::ProblemCode;
