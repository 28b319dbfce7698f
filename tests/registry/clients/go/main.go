// franz-go with its client of the registry. client_cases.py describes the steps.
//
// usage: program BOOTSTRAP URL compile|write|read DESCRIPTORS
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

var (
	ctx      context.Context
	registry *sr.Client
	header   sr.ConfluentHeader
	records  map[string]json.RawMessage
)

func main() {
	bootstrap, url, step, descriptors := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	var cancel func()
	ctx, cancel = context.WithTimeout(context.Background(), 150*time.Second)
	defer cancel()
	registry = must(sr.NewClient(sr.URLs(url)))
	check(json.Unmarshal([]byte(text("records.json")), &records))
	switch step {
	case "compile":
		writeDescriptors(descriptors)
	case "write":
		for _, format := range formats {
			write(bootstrap, format)
		}
	case "read":
		read(bootstrap)
	}
}

func write(bootstrap string, format format) {
	topic := "go-" + format.name
	subject := topic + "-value"
	var references []sr.SchemaReference
	schemaOf := func(name string) sr.Schema {
		return sr.Schema{Schema: text(format.name, name+format.suffix), Type: format.kind, References: references}
	}

	test(format.name+": registers, evolves and produces", func() {
		producer := must(kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.DefaultProduceTopic(topic)))
		defer producer.Close()
		address := must(registry.CreateSchema(ctx, "address"+format.suffix, schemaOf("address")))
		references = []sr.SchemaReference{{Name: format.reference, Subject: address.Subject, Version: address.Version}}
		for index, version := range []string{"first", "second"} {
			expect(must(registry.CheckCompatibility(ctx, subject, -1, schemaOf(version))).Is, "%s is incompatible", version)
			created := must(registry.CreateSchema(ctx, subject, schemaOf(version)))
			expect(created.Version == index+1, "%s has version %d", version, created.Version)
			expect(must(registry.LookupSchema(ctx, subject, schemaOf(version))).ID == created.ID, "the lookup finds another id")
			value := must(header.AppendEncode(nil, created.ID, format.path))
			value = append(value, codecOf(format, created.ID, format.path).encode(records[version])...)
			check(producer.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr())
		}
		users := must(registry.SchemaReferences(ctx, address.Subject, address.Version))
		expect(len(users) >= 2, "%d schemas refer to the address", len(users))
	})

	test(format.name+": an incompatible schema is refused", func() {
		verdict := must(registry.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, -1, schemaOf("refused")))
		expect(!verdict.Is && strings.Contains(fmt.Sprint(verdict.Messages), "total"), "the verdict is %v", verdict)
		_, err := registry.CreateSchema(ctx, subject, schemaOf("refused"))
		var refusal *sr.ResponseError
		expect(errors.As(err, &refusal) && refusal.StatusCode == 409, "the answer is %v", err)
		expect(len(must(registry.Schemas(ctx, subject))) == 2, "the subject has a new version")
	})
}

func read(bootstrap string) {
	for _, format := range formats {
		for _, writer := range []string{"python", "go", "node"} {
			topic := writer + "-" + format.name
			test("reads "+topic, func() {
				consumer := must(kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ConsumeTopics(topic)))
				defer consumer.Close()
				for _, version := range []string{"first", "second"} {
					fetches := consumer.PollRecords(ctx, 1)
					check(fetches.Err())
					found := decode(format, fetches.Records()[0].Value)
					expect(reflect.DeepEqual(parsed(found), parsed(records[version])), "%s is %s", version, found)
				}
			})
		}
	}
}

func decode(format format, value []byte) []byte {
	id, rest, err := header.DecodeID(value)
	check(err)
	var path []int
	if format.path != nil {
		path, rest, err = header.DecodeIndex(rest, 1)
		check(err)
	}
	return codecOf(format, id, path).decode(rest)
}

// codecOf uses only the texts that the registry returns.
func codecOf(format format, id int, path []int) codec {
	schema := must(registry.SchemaByID(ctx, id))
	expect(schema.Type == format.kind && len(schema.References) == 1, "schema %d is %v", id, schema)
	reference := schema.References[0]
	expect(reference.Name == format.reference, "schema %d refers to %s", id, reference.Name)
	address := must(registry.SchemaByVersion(ctx, reference.Subject, reference.Version))
	return format.codec(schema.Schema, address.Schema.Schema, path)
}

func parsed(text []byte) (value any) {
	check(json.Unmarshal(text, &value))
	return value
}

// text reads a file of the schemas. The harness runs the program in tests/registry.
func text(names ...string) string {
	return string(must(os.ReadFile(filepath.Join("clients", "schemas", filepath.Join(names...)))))
}

func test(name string, body func()) {
	defer func() {
		if problem := recover(); problem != nil {
			fmt.Printf("not ok %s -- %s\n", name, strings.Join(strings.Fields(fmt.Sprint(problem)), " "))
		}
	}()
	body()
	fmt.Println("ok", name)
}

func expect(holds bool, otherwise string, arguments ...any) {
	if !holds {
		panic(fmt.Sprintf(otherwise, arguments...))
	}
}

func check(err error) {
	expect(err == nil, "%v", err)
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
