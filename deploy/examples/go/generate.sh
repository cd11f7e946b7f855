#!/bin/sh
# Generates Go stubs from Silhouette's proto files, into silhouette/v1 beside this script. It needs Go and protoc.
set -eu
cd "$(dirname "$0")"

protos=../../../proto
protoc --proto_path "$protos" \
    --plugin "protoc-gen-go=$(go tool -n protoc-gen-go)" --go_out . \
    --plugin "protoc-gen-go-grpc=$(go tool -n protoc-gen-go-grpc)" --go-grpc_out . \
    "$protos"/silhouette/v1/*.proto
