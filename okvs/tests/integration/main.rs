//! Tests of the public interface. They are one program, so that they are linked once and run beside each other.

mod bad_input_is_refused;
mod every_published_key_opens;
mod failures_are_as_rare_as_planned;
mod known_answers;
