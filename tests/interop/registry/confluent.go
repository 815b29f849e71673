// Confluent's Go serializers.
package main

import (
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
)

type confluent struct{ registry schemaregistry.Client }

func newConfluent(urls string) client {
	config := schemaregistry.NewConfig(urls)
	config.RetriesWaitMs = 10
	return confluent{must(schemaregistry.NewClient(config))}
}

func (c confluent) register(r request) error {
	info := schemaregistry.SchemaInfo{SchemaType: r.Format, Schema: r.Reference.Schema}
	if _, err := c.registry.Register(r.Reference.Subject, info, false); err != nil {
		return err
	}
	version, err := c.registry.GetVersion(r.Reference.Subject, info, false)
	if err != nil {
		return err
	}

	info.Schema = r.Schema
	info.References = []schemaregistry.Reference{{Name: r.Reference.Name, Subject: r.Reference.Subject, Version: version}}
	_, err = c.registry.Register(r.Topic+"-value", info, false)
	return err
}

func (c confluent) write(r request) ([]byte, error) {
	if r.Format == "PROTOBUF" {
		serializer := must(protobuf.NewSerializer(c.registry, serde.ValueSerde, protobuf.NewSerializerConfig()))
		return serializer.Serialize(r.Topic, newCustomer(r))
	}
	if err := c.register(r); err != nil {
		return nil, err
	}

	if r.Format == "AVRO" {
		config := avrov2.NewSerializerConfig()
		config.AutoRegisterSchemas, config.UseLatestVersion = false, true
		return must(avrov2.NewSerializer(c.registry, serde.ValueSerde, config)).Serialize(r.Topic, &r.Value)
	}
	config := jsonschema.NewSerializerConfig()
	config.AutoRegisterSchemas, config.UseLatestVersion, config.EnableValidation = false, true, true
	return must(jsonschema.NewSerializer(c.registry, serde.ValueSerde, config)).Serialize(r.Topic, &r.Value)
}

func (c confluent) read(r request, data []byte) (any, error) {
	var value map[string]any
	switch r.Format {
	case "AVRO":
		deserializer := must(avrov2.NewDeserializer(c.registry, serde.ValueSerde, avrov2.NewDeserializerConfig()))
		return &value, deserializer.DeserializeInto(r.Topic, data, &value)
	case "JSON":
		config := jsonschema.NewDeserializerConfig()
		config.EnableValidation = true
		return &value, must(jsonschema.NewDeserializer(c.registry, serde.ValueSerde, config)).DeserializeInto(r.Topic, data, &value)
	}

	message := newCustomer(r)
	deserializer := must(protobuf.NewDeserializer(c.registry, serde.ValueSerde, protobuf.NewDeserializerConfig()))
	err := deserializer.DeserializeInto(r.Topic, data, message)
	return asJSON(message), err
}
