/*
 * proto_builtin.c - the files that a Protobuf schema may import without a reference; see proto_steps.h.
 *
 * They have the names, numbers and types of the fields that Google and Confluent publish, and nothing else.
 * The rows that have one path are one file.
 */
#include "broker/base/schema/proto_steps.h"

#define PROTOBUF(name) "google/protobuf/" name ".proto", "google.protobuf"
#define TYPE(name) "google/type/" name ".proto", "google.type"
#define IMPORT(name) "import 'google/protobuf/" name ".proto';"
#define EXTENSIBLE "repeated UninterpretedOption uninterpreted_option=999; extensions 1000 to max;"
#define DECIMAL "message Decimal {bytes value=1; uint32 precision=2; int32 scale=3;}"
#define FIELD_TYPES                                                                              \
    "TYPE_DOUBLE=1; TYPE_FLOAT=2; TYPE_INT64=3; TYPE_UINT64=4; TYPE_INT32=5; TYPE_FIXED64=6;"    \
    "TYPE_FIXED32=7; TYPE_BOOL=8; TYPE_STRING=9; TYPE_GROUP=10; TYPE_MESSAGE=11; TYPE_BYTES=12;" \
    "TYPE_UINT32=13; TYPE_ENUM=14; TYPE_SFIXED32=15; TYPE_SFIXED64=16; TYPE_SINT32=17; TYPE_SINT64=18;"

static const struct builtin {
    const char *path, *package, *text;
} BUILTINS[] = {
    {PROTOBUF("any"), "message Any {string type_url=1; bytes value=2;}"},
    {PROTOBUF("api"), IMPORT("source_context") IMPORT("type")},
    {PROTOBUF("api"),
     "message Api {string name=1; repeated Method methods=2; repeated Option options=3; string version=4;"
     "  SourceContext source_context=5; repeated Mixin mixins=6; Syntax syntax=7; string edition=8;}"
     "message Method {string name=1; string request_type_url=2; bool request_streaming=3;"
     "  string response_type_url=4; bool response_streaming=5; repeated Option options=6; Syntax syntax=7;"
     "  string edition=8;}"
     "message Mixin {string name=1; string root=2;}"},
    {PROTOBUF("duration"), "message Duration {int64 seconds=1; int32 nanos=2;}"},
    {PROTOBUF("empty"), "message Empty {}"},
    {PROTOBUF("field_mask"), "message FieldMask {repeated string paths=1;}"},
    {PROTOBUF("source_context"), "message SourceContext {string file_name=1;}"},
    {PROTOBUF("struct"),
     "message Struct {map<string, Value> fields=1;} message ListValue {repeated Value values=1;}"
     "message Value {oneof kind {NullValue null_value=1; double number_value=2; string string_value=3;"
     "  bool bool_value=4; Struct struct_value=5; ListValue list_value=6;}}"
     "enum NullValue {NULL_VALUE=0;}"},
    {PROTOBUF("timestamp"), "message Timestamp {int64 seconds=1; int32 nanos=2;}"},
    {PROTOBUF("type"), IMPORT("any") IMPORT("source_context")},
    {PROTOBUF("type"),
     "message Type {string name=1; repeated Field fields=2; repeated string oneofs=3;"
     "  repeated Option options=4; SourceContext source_context=5; Syntax syntax=6; string edition=7;}"
     "message Field {Kind kind=1; Cardinality cardinality=2; int32 number=3; string name=4;"
     "  string type_url=6; int32 oneof_index=7; bool packed=8; repeated Option options=9;"
     "  string json_name=10; string default_value=11; enum Kind {TYPE_UNKNOWN=0;" FIELD_TYPES "}"
     "  enum Cardinality {CARDINALITY_UNKNOWN=0; CARDINALITY_OPTIONAL=1; CARDINALITY_REQUIRED=2;"
     "    CARDINALITY_REPEATED=3;}}"
     "message Enum {string name=1; repeated EnumValue enumvalue=2; repeated Option options=3;"
     "  SourceContext source_context=4; Syntax syntax=5; string edition=6;}"
     "message EnumValue {string name=1; int32 number=2; repeated Option options=3;}"
     "message Option {string name=1; Any value=2;}"
     "enum Syntax {SYNTAX_PROTO2=0; SYNTAX_PROTO3=1; SYNTAX_EDITIONS=2;}"},
    {PROTOBUF("wrappers"), "message DoubleValue {double value=1;} message FloatValue {float value=1;}"
                           "message Int64Value {int64 value=1;} message UInt64Value {uint64 value=1;}"
                           "message Int32Value {int32 value=1;} message UInt32Value {uint32 value=1;}"
                           "message BoolValue {bool value=1;} message StringValue {string value=1;}"
                           "message BytesValue {bytes value=1;}"},

    /* This file is proto2, in which a stored schema's field without a label is optional. */
    {PROTOBUF("descriptor"),
     "message FileDescriptorSet {repeated FileDescriptorProto file=1;}"
     "message FileDescriptorProto {string name=1; string package=2; repeated string dependency=3;"
     "  repeated DescriptorProto message_type=4; repeated EnumDescriptorProto enum_type=5;"
     "  repeated ServiceDescriptorProto service=6; repeated FieldDescriptorProto extension=7;"
     "  FileOptions options=8; SourceCodeInfo source_code_info=9; repeated int32 public_dependency=10;"
     "  repeated int32 weak_dependency=11; string syntax=12; Edition edition=14;}"
     "message DescriptorProto {string name=1; repeated FieldDescriptorProto field=2;"
     "  repeated DescriptorProto nested_type=3; repeated EnumDescriptorProto enum_type=4;"
     "  repeated ExtensionRange extension_range=5; repeated FieldDescriptorProto extension=6;"
     "  MessageOptions options=7; repeated OneofDescriptorProto oneof_decl=8;"
     "  repeated ReservedRange reserved_range=9; repeated string reserved_name=10;"
     "  message ExtensionRange {int32 start=1; int32 end=2; ExtensionRangeOptions options=3;}"
     "  message ReservedRange {int32 start=1; int32 end=2;}}"
     "message FieldDescriptorProto {string name=1; string extendee=2; int32 number=3; Label label=4;"
     "  Type type=5; string type_name=6; string default_value=7; FieldOptions options=8;"
     "  int32 oneof_index=9; string json_name=10; bool proto3_optional=17; enum Type {" FIELD_TYPES "}"
     "  enum Label {LABEL_OPTIONAL=1; LABEL_REQUIRED=2; LABEL_REPEATED=3;}}"
     "message OneofDescriptorProto {string name=1; OneofOptions options=2;}"
     "message EnumDescriptorProto {string name=1; repeated EnumValueDescriptorProto value=2;"
     "  EnumOptions options=3; repeated EnumReservedRange reserved_range=4; repeated string reserved_name=5;"
     "  message EnumReservedRange {int32 start=1; int32 end=2;}}"
     "message EnumValueDescriptorProto {string name=1; int32 number=2; EnumValueOptions options=3;}"
     "message ServiceDescriptorProto {string name=1; repeated MethodDescriptorProto method=2;"
     "  ServiceOptions options=3;}"
     "message MethodDescriptorProto {string name=1; string input_type=2; string output_type=3;"
     "  MethodOptions options=4; bool client_streaming=5; bool server_streaming=6;}"
     "message SourceCodeInfo {repeated Location location=1; message Location {"
     "  repeated int32 path=1 [packed=true]; repeated int32 span=2 [packed=true]; string leading_comments=3;"
     "  string trailing_comments=4; repeated string leading_detached_comments=6;}}"
     "message GeneratedCodeInfo {repeated Annotation annotation=1; message Annotation {"
     "  repeated int32 path=1 [packed=true]; string source_file=2; int32 begin=3; int32 end=4;}}"
     "message UninterpretedOption {repeated NamePart name=2; string identifier_value=3;"
     "  uint64 positive_int_value=4; int64 negative_int_value=5; double double_value=6;"
     "  bytes string_value=7; string aggregate_value=8;"
     "  message NamePart {required string name_part=1; required bool is_extension=2;}}"
     "enum Edition {EDITION_UNKNOWN=0; EDITION_LEGACY=900; EDITION_PROTO2=998; EDITION_PROTO3=999;"
     "  EDITION_2023=1000; EDITION_2024=1001; EDITION_MAX=0x7fffffff;}"
     "message FeatureSet {extensions 1000 to 10000;}"},

    /* The stored text of a descriptor has the options in this order. */
    {PROTOBUF("descriptor"),
     "message FileOptions {string java_package=1; string java_outer_classname=8; bool java_multiple_files=10;"
     "  bool java_generate_equals_and_hash=20; bool java_string_check_utf8=27; OptimizeMode optimize_for=9;"
     "  string go_package=11; bool cc_generic_services=16; bool java_generic_services=17;"
     "  bool py_generic_services=18; bool php_generic_services=42; bool deprecated=23;"
     "  bool cc_enable_arenas=31; string objc_class_prefix=36; string csharp_namespace=37;"
     "  string swift_prefix=39; string php_class_prefix=40; string php_namespace=41;"
     "  string php_metadata_namespace=44; string ruby_package=45;"
     "  enum OptimizeMode {SPEED=1; CODE_SIZE=2; LITE_RUNTIME=3;}" EXTENSIBLE "}"
     "message MessageOptions {bool message_set_wire_format=1; bool no_standard_descriptor_accessor=2;"
     "  bool deprecated=3; bool map_entry=7; bool deprecated_legacy_json_field_conflicts=11;" EXTENSIBLE "}"
     "message FieldOptions {CType ctype=1; bool packed=2; JSType jstype=6; bool lazy=5;"
     "  bool unverified_lazy=15; bool deprecated=3; bool weak=10; bool debug_redact=16;"
     "  OptionRetention retention=17; repeated OptionTargetType targets=19;"
     "  enum CType {STRING=0; CORD=1; STRING_PIECE=2;} enum JSType {JS_NORMAL=0; JS_STRING=1; JS_NUMBER=2;}"
     "  enum OptionRetention {RETENTION_UNKNOWN=0; RETENTION_RUNTIME=1; RETENTION_SOURCE=2;}"
     "  enum OptionTargetType {TARGET_TYPE_UNKNOWN=0; TARGET_TYPE_FILE=1; TARGET_TYPE_EXTENSION_RANGE=2;"
     "    TARGET_TYPE_MESSAGE=3; TARGET_TYPE_FIELD=4; TARGET_TYPE_ONEOF=5; TARGET_TYPE_ENUM=6;"
     "    TARGET_TYPE_ENUM_ENTRY=7; TARGET_TYPE_SERVICE=8; TARGET_TYPE_METHOD=9;}" EXTENSIBLE "}"
     "message OneofOptions {" EXTENSIBLE "}"
     "message ExtensionRangeOptions {repeated Declaration declaration=2; VerificationState verification=3;"
     "  message Declaration {int32 number=1; string full_name=2; string type=3; bool reserved=5;"
     "    bool repeated=6;} enum VerificationState {DECLARATION=0; UNVERIFIED=1;}" EXTENSIBLE "}"
     "message EnumOptions {bool allow_alias=2; bool deprecated=3;"
     "  bool deprecated_legacy_json_field_conflicts=6;" EXTENSIBLE "}"
     "message EnumValueOptions {bool deprecated=1; bool debug_redact=3;" EXTENSIBLE "}"
     "message ServiceOptions {bool deprecated=33;" EXTENSIBLE "}"
     "message MethodOptions {bool deprecated=33; IdempotencyLevel idempotency_level=34;"
     "  enum IdempotencyLevel {IDEMPOTENCY_UNKNOWN=0; NO_SIDE_EFFECTS=1; IDEMPOTENT=2;}" EXTENSIBLE "}"},

    {TYPE("calendar_period"),
     "enum CalendarPeriod {CALENDAR_PERIOD_UNSPECIFIED=0; DAY=1; WEEK=2; FORTNIGHT=3;"
     "  MONTH=4; QUARTER=5; HALF=6; YEAR=7;}"},
    {TYPE("color"), IMPORT("wrappers")},
    {TYPE("color"), "message Color {float red=1; float green=2; float blue=3; protobuf.FloatValue alpha=4;}"},
    {TYPE("date"), "message Date {int32 year=1; int32 month=2; int32 day=3;}"},
    {TYPE("datetime"), IMPORT("duration")},
    {TYPE("datetime"),
     "message DateTime {int32 year=1; int32 month=2; int32 day=3; int32 hours=4; int32 minutes=5;"
     "  int32 seconds=6; int32 nanos=7;"
     "  oneof time_offset {protobuf.Duration utc_offset=8; TimeZone time_zone=9;}}"
     "message TimeZone {string id=1; string version=2;}"},
    {TYPE("dayofweek"), "enum DayOfWeek {DAY_OF_WEEK_UNSPECIFIED=0; MONDAY=1; TUESDAY=2; WEDNESDAY=3;"
                        "  THURSDAY=4; FRIDAY=5; SATURDAY=6; SUNDAY=7;}"},
    {TYPE("decimal"), "message Decimal {string value=1;}"},
    {TYPE("expr"),
     "message Expr {string expression=1; string title=2; string description=3; string location=4;}"},
    {TYPE("fraction"), "message Fraction {int64 numerator=1; int64 denominator=2;}"},
    {TYPE("interval"), IMPORT("timestamp")},
    {TYPE("interval"), "message Interval {protobuf.Timestamp start_time=1; protobuf.Timestamp end_time=2;}"},
    {TYPE("latlng"), "message LatLng {double latitude=1; double longitude=2;}"},
    {TYPE("localized_text"), "message LocalizedText {string text=1; string language_code=2;}"},
    {TYPE("money"), "message Money {string currency_code=1; int64 units=2; int32 nanos=3;}"},
    {TYPE("month"), "enum Month {MONTH_UNSPECIFIED=0; JANUARY=1; FEBRUARY=2; MARCH=3; APRIL=4; MAY=5; JUNE=6;"
                    "  JULY=7; AUGUST=8; SEPTEMBER=9; OCTOBER=10; NOVEMBER=11; DECEMBER=12;}"},
    {TYPE("phone_number"),
     "message PhoneNumber {oneof kind {string e164_number=1; ShortCode short_code=2;} string extension=3;"
     "  message ShortCode {string region_code=1; string number=2;}}"},
    {TYPE("postal_address"),
     "message PostalAddress {int32 revision=1; string region_code=2; string language_code=3;"
     "  string postal_code=4; string sorting_code=5; string administrative_area=6; string locality=7;"
     "  string sublocality=8; repeated string address_lines=9; repeated string recipients=10;"
     "  string organization=11;}"},
    {TYPE("quaternion"), "message Quaternion {double x=1; double y=2; double z=3; double w=4;}"},
    {TYPE("timeofday"),
     "message TimeOfDay {int32 hours=1; int32 minutes=2; int32 seconds=3; int32 nanos=4;}"},

    {"confluent/meta.proto", "confluent", IMPORT("descriptor")},
    {"confluent/meta.proto", "confluent",
     "message Meta {string doc=1; map<string, string> params=2; repeated string tags=3;"
     "  repeated Rule rules=4;}"
     "message Rule {string name=1; string doc=2; string expr=3; string sql=4;}"
     "extend google.protobuf.FileOptions {Meta file_meta=1088;}"
     "extend google.protobuf.MessageOptions {Meta message_meta=1088;}"
     "extend google.protobuf.FieldOptions {Meta field_meta=1088;}"
     "extend google.protobuf.EnumOptions {Meta enum_meta=1088;}"
     "extend google.protobuf.EnumValueOptions {Meta enum_value_meta=1088;}"},
    {"confluent/type/decimal.proto", "confluent.type", DECIMAL},
    {"confluent/types/decimal.proto", "confluent.type",
     DECIMAL}, /* The path in some of Confluent's clients. */
    {"confluent/type/variant.proto", "confluent.type", "message Variant {bytes metadata=1; bytes value=2;}"},
};

const char *proto_builtin_path(size_t index)
{
    return index < countof(BUILTINS) ? BUILTINS[index].path : NULL;
}

bool proto_builtin_text(struct str path, struct buf *out)
{
    bool is_found = false, is_proto2 = str_is(path, "google/protobuf/descriptor.proto");
    for (size_t i = 0; i < countof(BUILTINS); i++) {
        if (!str_is(path, BUILTINS[i].path))
            continue;

        if (!is_found)
            buf_printf(out, "syntax='proto%d'; package %s;", is_proto2 ? 2 : 3, BUILTINS[i].package);
        buf_put_str(out, str_of(BUILTINS[i].text));
        is_found = true;
    }
    return is_found;
}

enum { SHAPE_FIELDS_MAX = 6 };

/* The fields have the numbers 1, 2 and so on. */
static const struct shape {
    const char *name;
    enum proto_known known;
    enum proto_type types[SHAPE_FIELDS_MAX + 1];
} SHAPES[] = {
    {"google.protobuf.Any", PROTO_KNOWN_ANY, {PROTO_STRING, PROTO_BYTES}},
    {"google.protobuf.Timestamp", PROTO_KNOWN_TIMESTAMP, {PROTO_INT64, PROTO_INT32}},
    {"google.protobuf.Duration", PROTO_KNOWN_DURATION, {PROTO_INT64, PROTO_INT32}},
    {"google.protobuf.FieldMask", PROTO_KNOWN_FIELD_MASK, {PROTO_STRING}},
    {"google.protobuf.Struct", PROTO_KNOWN_STRUCT, {PROTO_MESSAGE}},
    {"google.protobuf.ListValue", PROTO_KNOWN_LIST, {PROTO_MESSAGE}},
    {"google.protobuf.Value",
     PROTO_KNOWN_VALUE,
     {PROTO_ENUM, PROTO_DOUBLE, PROTO_STRING, PROTO_BOOL, PROTO_MESSAGE, PROTO_MESSAGE}},
    {"google.protobuf.DoubleValue", PROTO_KNOWN_WRAPPER, {PROTO_DOUBLE}},
    {"google.protobuf.FloatValue", PROTO_KNOWN_WRAPPER, {PROTO_FLOAT}},
    {"google.protobuf.Int64Value", PROTO_KNOWN_WRAPPER, {PROTO_INT64}},
    {"google.protobuf.UInt64Value", PROTO_KNOWN_WRAPPER, {PROTO_UINT64}},
    {"google.protobuf.Int32Value", PROTO_KNOWN_WRAPPER, {PROTO_INT32}},
    {"google.protobuf.UInt32Value", PROTO_KNOWN_WRAPPER, {PROTO_UINT32}},
    {"google.protobuf.BoolValue", PROTO_KNOWN_WRAPPER, {PROTO_BOOL}},
    {"google.protobuf.StringValue", PROTO_KNOWN_WRAPPER, {PROTO_STRING}},
    {"google.protobuf.BytesValue", PROTO_KNOWN_WRAPPER, {PROTO_BYTES}},
    {"confluent.type.Decimal", PROTO_KNOWN_DECIMAL, {PROTO_BYTES, PROTO_UINT32, PROTO_INT32}},
};

static bool has_shape(const struct proto_message *message, const struct shape *shape)
{
    const struct proto_fields *fields = &message->by_number;
    bool is_repeated = shape->known == PROTO_KNOWN_FIELD_MASK || shape->known == PROTO_KNOWN_STRUCT ||
                       shape->known == PROTO_KNOWN_LIST;
    bool is_oneof = shape->known == PROTO_KNOWN_VALUE;
    if (!fields->count || fields->count > SHAPE_FIELDS_MAX || shape->types[fields->count] ||
        message->required_count)
        return false;

    for (size_t i = 0; i < fields->count; i++) {
        const struct proto_field *field = fields->items[i];
        bool has_place = (field->oneof != NULL) == is_oneof && field->oneof == fields->items[0]->oneof;
        if (!field->type || field->type != shape->types[i] || field->number != (int32_t)i + 1 ||
            field->is_repeated != is_repeated || !has_place)
            return false;
    }
    return true;
}

/* A schema may define a message with such a name itself, and give it other fields. */
enum proto_known proto_known_of(const struct proto_message *message)
{
    for (size_t i = 0; i < countof(SHAPES); i++) {
        if (str_is(message->full_name, SHAPES[i].name) && has_shape(message, &SHAPES[i]))
            return SHAPES[i].known;
    }
    return PROTO_KNOWN_NONE;
}
