//! The definition's validation rules at a real API server: which specs it accepts, and its messages for the others.

mod accepted;
mod case;
mod changed;
mod refused;
mod seen;
mod unknown_fields;
