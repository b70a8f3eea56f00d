"""The database images that we recognise. No log entry depends on this table, so it can grow without new rules."""

import msgspec


class Database(msgspec.Struct, frozen=True, kw_only=True):
    """Each field is a list of words. The `images` are known to declare a volume for the first of the `directories`,
    unlike the `other_images`. `settings` are the variables and options that name another directory. An image is a
    name or a path in its registry, and {major} in a directory stands for any major version."""

    images: str = ""
    other_images: str = ""
    programs: str
    directories: str
    settings: str = ""


POSTGRES = Database(
    images="postgres postgis pgvector pgvecto-rs timescaledb",
    other_images="postgresql timescaledb-ha pgautoupgrade",
    programs="postgres",
    directories="/var/lib/postgresql/data /var/lib/postgresql/{major}/docker /bitnami/postgresql/data "
    "/home/postgres/pgdata/data",
    settings="PGDATA -D data_directory --data_directory --data-directory",
)
MYSQL = Database(
    images="mysql mariadb",
    other_images="mysql-server percona percona-server",
    programs="mysqld mariadbd mysqld_safe mariadbd-safe",
    directories="/var/lib/mysql /bitnami/mysql/data /bitnami/mariadb/data",
    settings="--datadir",
)
REDIS = Database(
    images="redis",
    other_images="valkey redis-stack redis-stack-server keydb dragonfly",
    programs="redis-server valkey-server keydb-server dragonfly run.sh",  # The script is Bitnami's.
    directories="/data /bitnami/redis/data /bitnami/valkey/data",
    settings="--dir",
)
_DATABASES = (
    POSTGRES,
    MYSQL,
    REDIS,
    Database(
        images="mongo",
        other_images="mongodb mongodb-community-server percona-server-mongodb",
        programs="mongod",
        directories="/data/db /bitnami/mongodb/data",
        settings="--dbpath",
    ),
    Database(
        images="clickhouse-server",
        other_images="clickhouse",
        programs="clickhouse-server",
        directories="/var/lib/clickhouse /bitnami/clickhouse/data",
    ),
    Database(images="prometheus", programs="prometheus", directories="/prometheus", settings="--storage.tsdb.path"),
    Database(
        other_images="elasticsearch",
        programs="elasticsearch eswrapper",
        directories="/usr/share/elasticsearch/data /bitnami/elasticsearch/data",
    ),
    Database(
        other_images="opensearch",
        programs="opensearch",
        directories="/usr/share/opensearch/data /bitnami/opensearch/data",
    ),
    Database(other_images="influxdb", programs="influxd", directories="/var/lib/influxdb2 /var/lib/influxdb"),
    Database(other_images="couchdb", programs="couchdb", directories="/opt/couchdb/data"),
    Database(other_images="cassandra", programs="cassandra", directories="/var/lib/cassandra"),
    Database(other_images="neo4j", programs="neo4j", directories="/data"),
    Database(
        other_images="mssql/server mssql/rhel/server mssql-server-linux azure-sql-edge",
        programs="sqlservr",
        directories="/var/opt/mssql/data",
        settings="MSSQL_DATA_DIR",
    ),
)
_BY_IMAGE = {name: row for row in _DATABASES for name in (*row.images.split(), *row.other_images.split())}
DECLARED_VOLUMES = {name: row.directories.split()[0] for row in _DATABASES for name in row.images.split()}


def find_database(image: str) -> Database | None:
    """Recognise an image by its name."""
    name = name_image(image)
    if name == "server":  # This name says nothing without its path.
        name = image.partition("@")[0].partition("/")[2].partition(":")[0]
    return _BY_IMAGE.get(name)


def name_image(image: str) -> str:
    """Strip the registry, the owner, the tag and the digest."""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[0]
