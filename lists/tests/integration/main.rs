//! Tests of the public interface. They are one program, so that they are linked once and run beside each other.

mod files;
mod key_files;
mod odd_lines;
mod outcome;
mod reach;
mod salts;
mod sources;
