# The image, the manifest and a release. Included by the Makefile.
