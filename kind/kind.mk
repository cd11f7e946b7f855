# Tests with Kubernetes, and a local cluster. Included by the Makefile.
