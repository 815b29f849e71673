"""Confluent's Python serializers: confluent.py URLS. test_schema_registry.py describes the requests."""
import base64
import json
import sys

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, SchemaRegistryError
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory


def message_class(request):
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString(base64.b64decode(request["descriptors"])).file:
        pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Customer"))


def write(client, request, context):
    kind, value = request["format"], request["value"]
    if kind == "PROTOBUF":
        message = json_format.ParseDict(value, message_class(request)())
        return ProtobufSerializer(type(message), client)(message, context)

    reference = request["reference"]
    client.register_schema(reference["subject"], Schema(reference["schema"], kind))
    version = client.get_latest_version(reference["subject"]).version
    schema = Schema(request["schema"], kind, [SchemaReference(reference["name"], reference["subject"], version)])
    serializer = AvroSerializer(client, schema) if kind == "AVRO" else JSONSerializer(schema, client)
    return serializer(value, context)


def read(client, request, context):
    kind, data = request["format"], bytes.fromhex(request["bytes"])
    if kind == "AVRO":
        return AvroDeserializer(client)(data, context)
    if kind == "JSON":
        return JSONDeserializer(None, schema_registry_client=client)(data, context)
    return json_format.MessageToDict(ProtobufDeserializer(message_class(request), schema_registry_client=client)(data, context))


def answer(request):
    context = SerializationContext(request["topic"], MessageField.VALUE)
    with SchemaRegistryClient({"url": sys.argv[1], "retries.wait.ms": 10}) as client:
        try:
            if "value" in request:
                return {"bytes": write(client, request, context).hex()}
            return {"value": read(client, request, context)}
        except SchemaRegistryError as error:
            return {"error": str(error)}


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
