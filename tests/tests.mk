# Tests with real nodes. Included by the Makefile.
