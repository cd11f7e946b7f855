"""A second reader of signed lists, which tests that their specification is complete and true.

It follows docs/reference/verified-check.md and docs/reference/hashed-lists.md, and was written without reading the
Rust or TypeScript code. To keep it independent, change the specification first, and then follow that.

    module      verified-check.md                hashed-lists.md
    check       the whole check; start here
    notation    Notation
    transport   Transport
    manifest    step 1                           section 1
    shape       step 2
    buckets     steps 3 and 8: the bucket        sections 2 to 5
    band        steps 3 and 8: the rows
    encryption  steps 4 and 7
    retrieval   steps 5 and 6, and Downloads
    errors      What a reader must refuse

It reads the kinds `hex` and `text`, and leaves out retries, caches, tokens, and all that the specification makes
optional. Do not use it for real keys: it neither runs in constant time nor erases secrets.
"""
