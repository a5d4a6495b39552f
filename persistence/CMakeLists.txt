# hive::persistence: core's tables on disk (docs/internals/storage.md).
hive_batch(recent .)
hive_library(persistence PRECOMPILED rules
             SOURCES store.cpp replaceable_store.cpp folder.cpp
                     lmdb/lmdb_file.cpp lmdb/lmdb_tables.cpp lmdb/lmdb_failure.cpp lmdb/file_check.cpp
                     lmdb/checked_row.cpp lmdb/row_tree.cpp lmdb/row_cursor.cpp lmdb/row_verification.cpp lmdb/damage_record.cpp
                     lmdb/file_room.cpp lmdb/lmdb_copy.cpp recent/open_copies.cpp
                     lmdb/run_filters.cpp lmdb/run_upkeep.cpp lmdb/run_writer.cpp lmdb/sorted_runs.cpp
                     recent/memtable.cpp recent/gap_memory.cpp recent/layered_view.cpp recent/redo_log.cpp recent/checkpoint.cpp recent/logged_store.cpp
                     recent/logged_store_checkpoints.cpp recent/overlay.cpp recent/commit_mark.cpp
                     offline/file_rewrite.cpp offline/row_repair.cpp
             LINKS hive::base hive::core PRIVATE_LINKS LMDB::LMDB ZLIB::ZLIB xxHash::xxHash Threads::Threads)
target_compile_definitions(hive_persistence PRIVATE HIVE_VERSION="${PROJECT_VERSION}")
