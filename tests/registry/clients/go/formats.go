package main

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/bufbuild/protocompile"
	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// pkg/sr only frames records. Its users bring a library for each format.
type format struct {
	name, suffix string
	kind         sr.SchemaType
	reference    string // the name by which an order refers to the address
	path         []int  // the position of Order in its file
	codec        func(order, address string, path []int) codec
}

// A codec converts between a record's JSON and its bytes.
type codec struct {
	encode, decode func([]byte) []byte
}

var formats = []format{
	{"avro", ".avsc", sr.TypeAvro, "shop.Address", nil, avroCodec},
	{"json", ".json", sr.TypeJSON, "address.json", nil, jsonCodec},
	{"protobuf", ".proto", sr.TypeProtobuf, "address.proto", []int{1}, protobufCodec},
}

type order struct {
	Customer string   `avro:"customer" json:"customer"`
	Total    int      `avro:"total" json:"total"`
	Items    []string `avro:"items" json:"items"`
	Address  struct {
		City string `avro:"city" json:"city"`
	} `avro:"address" json:"address"`
	Note string `avro:"note" json:"note,omitempty"`
}

func avroCodec(orderText, address string, _ []int) codec {
	var names avro.SchemaCache
	must(avro.ParseWithCache(address, "", &names))
	schema := must(avro.ParseWithCache(orderText, "", &names))
	var value order
	return codec{
		encode: func(text []byte) []byte {
			check(json.Unmarshal(text, &value))
			return must(avro.Marshal(schema, value))
		},
		decode: func(data []byte) []byte {
			check(avro.Unmarshal(schema, data, &value))
			return must(json.Marshal(value))
		},
	}
}

func jsonCodec(order, address string, _ []int) codec {
	expect(json.Valid([]byte(order)) && json.Valid([]byte(address)), "no JSON: %s %s", order, address)
	same := func(data []byte) []byte { return data }
	return codec{same, same}
}

func protobufCodec(order, address string, path []int) codec {
	message := dynamicpb.NewMessage(compile(order, address).Messages().Get(path[0]))
	return codec{
		encode: func(text []byte) []byte {
			check(protojson.Unmarshal(text, message))
			return must(proto.Marshal(message))
		},
		decode: func(data []byte) []byte {
			check(proto.Unmarshal(data, message))
			return must(protojson.Marshal(message))
		},
	}
}

func compile(order, address string) protoreflect.FileDescriptor {
	sources := protocompile.SourceAccessorFromMap(map[string]string{"order.proto": order, "address.proto": address})
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: sources})}
	return must(compiler.Compile(ctx, "order.proto"))[0]
}

// writeDescriptors does the work of protoc for the other clients.
func writeDescriptors(folder string) {
	for _, version := range []string{"first", "second", "refused"} {
		file := compile(text("protobuf", version+".proto"), text("protobuf", "address.proto"))
		var set descriptorpb.FileDescriptorSet
		for index := range file.Imports().Len() {
			set.File = append(set.File, protodesc.ToFileDescriptorProto(file.Imports().Get(index).FileDescriptor))
		}
		set.File = append(set.File, protodesc.ToFileDescriptorProto(file))
		check(os.WriteFile(filepath.Join(folder, version), must(proto.Marshal(&set)), 0o600))
	}
}
