"""One reader of Iceberg tables for table_readers.py, in a process of its own: python_reader.py READER.

Each line of input is a request as JSON. Each line of output is a pair of a type and its data, as from SparkReader.java.
"""
import datetime
import decimal
import glob
import json
import os
import sys
import traceback
import urllib.parse

import duckdb
import pyarrow as pa

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
MICROSECOND = datetime.timedelta(microseconds=1)


def encode_scalar(value):
    if isinstance(value, float):
        return "real", repr(value)
    if isinstance(value, decimal.Decimal):
        return "decimal", str(value)
    if isinstance(value, bytes):
        return "bytes", value.hex()
    if isinstance(value, datetime.datetime):
        kind = "instant" if value.tzinfo else "local"
        return kind, (value.replace(tzinfo=value.tzinfo or datetime.UTC) - EPOCH) // MICROSECOND
    if isinstance(value, datetime.date):
        return "date", (value - EPOCH.date()).days
    return "plain", value


def encode(value, kind):
    if value is None:
        return "plain", None
    if pa.types.is_struct(kind):
        return "struct", {field.name: encode(value[field.name], field.type) for field in kind}
    if pa.types.is_map(kind):
        return "map", [(encode_scalar(key), encode(item, kind.item_type)) for key, item in value]
    if isinstance(value, list):
        return "list", [encode(item, kind.value_type) for item in value]
    return encode_scalar(value)


def encode_rows(table):
    table.validate(full=True)
    return encode(table.to_pylist(), pa.list_(pa.struct(table.schema)))


def where(request):
    return f" WHERE {request['filter']}" if request["filter"] else ""


def is_count(request):
    return request["columns"] == "count(*)"


# ---- DuckDB ----

def connect_duckdb():
    connection = duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False})
    home = os.path.dirname(os.path.dirname(duckdb.__file__))
    for name in "httpfs", "avro", "iceberg":
        [path] = glob.glob(f"{home}/duckdb_extension_{name}/**/{name}.duckdb_extension", recursive=True)
        connection.execute(f"LOAD '{path}'")
    return connection


def read_duckdb(request):
    with connect_duckdb() as connection:
        if "lines" in request:
            return encode_rows(connection.execute(request["lines"]).to_arrow_table())

        if s3 := request["s3"]:
            connection.execute(f"CREATE SECRET (TYPE s3, KEY_ID '{s3['key']}', SECRET '{s3['secret']}', REGION '{s3['region']}', "
                               f"ENDPOINT '{s3['address']}', URL_STYLE 'path', USE_SSL false)")
        connection.execute(f"ATTACH '' AS cairn (TYPE iceberg, ENDPOINT '{request['catalog']}', AUTHORIZATION_TYPE 'none')")
        query = f'SELECT {request["columns"]} FROM cairn.topics."{request["table"]}"{where(request)}'
        return encode_rows(connection.execute(query).to_arrow_table())


# ---- PyIceberg and Polars ----

def store_properties(request):
    if s3 := request["s3"]:
        return {"s3.endpoint": "http://" + s3["address"], "s3.region": s3["region"], "s3.access-key-id": s3["key"],
                "s3.secret-access-key": s3["secret"]}
    return {"adls.connection-string": request["azure"]} if request["azure"] else {}


def load_table(request):
    from pyiceberg.catalog import load_catalog

    return load_catalog("cairn", uri=request["catalog"], **store_properties(request)).load_table(("topics", request["table"]))


def read_pyiceberg(request):
    if "lines" not in request:
        scan = load_table(request).scan(row_filter=request["filter"] or "true")
        return encode_rows(pa.table({"count": [scan.count()]}) if is_count(request) else scan.to_arrow())

    printed = []
    exec(request["lines"], {"print": printed.append})
    return encode_rows(printed[-1])


def read_polars(request):
    import polars

    frame = polars.scan_iceberg(load_table(request), storage_options=store_properties(request) or None)
    if request["filter"]:
        frame = frame.filter(polars.sql_expr(request["filter"]))
    if is_count(request):
        frame = frame.select(polars.len())
    return encode_rows(frame.collect().to_arrow())


# ---- ClickHouse ----

def clickhouse_source(request):
    location = request["location"]
    if s3 := request["s3"]:
        return f"icebergS3('http://{s3['address']}/{location.removeprefix('s3://')}', '{s3['key']}', '{s3['secret']}')"
    if request["azure"]:
        url = urllib.parse.urlsplit(location)
        return f"icebergAzure('{request['azure']}', '{url.username}', '{url.path[1:]}')"
    return f"icebergLocal('{location.removeprefix('file://')}')"


def read_clickhouse(request):
    """It has one type for text and bytes, so all of it comes as bytes."""
    import chdb

    query = f"SELECT {request['columns']} FROM {clickhouse_source(request)}{where(request)} SETTINGS output_format_arrow_string_as_string = 0"
    return encode_rows(pa.ipc.open_file(chdb.query(query, "Arrow").bytes()).read_all())


def main():
    read = {"duckdb": read_duckdb, "pyiceberg": read_pyiceberg, "polars": read_polars, "clickhouse": read_clickhouse}[sys.argv[1]]
    for line in sys.stdin:
        try:
            answer = read(json.loads(line))
        except Exception as error:
            traceback.print_exc()
            answer = "error", f"{type(error).__name__}: {error}"
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    main()
