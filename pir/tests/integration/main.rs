//! Tests of the public interface. They are one program, so that they are linked once and run beside each other.

mod bad_input_is_refused;
mod every_lookup_is_right;
mod sizes_reveal_nothing;
