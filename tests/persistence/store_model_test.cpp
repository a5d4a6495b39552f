#include <catch2/catch.hpp>
#include <deque>
#include <random>

#include "core/tables/memory_tables.hpp"
#include "persistence/lmdb/lmdb_file.hpp"
#include "persistence/recent/overlay.hpp"
#include "persistence/store.hpp"
#include "tests/lengths/sized.hpp"
#include "tests/persistence/small_store.hpp"
#include "tests/temporary_folder.hpp"

namespace hive::persistence {

using core::table;
using test::temporary_folder;
using testing::options_for;

namespace {

using entries = std::vector<std::pair<std::string, std::string>>;

/// Random work on a store and on the model, side by side.
class model_run {
 public:
  explicit model_run(unsigned seed) : random_(seed) {}

  void change(core::table_transaction& writer, core::memory_tables& model) {
    const auto where = some_table();
    const auto name = some_key();
    switch (pick(10)) {
      case 0:
      case 1:
      case 2:
        CHECK(writer.erase(where, name) == model.erase(where, name));
        break;
      case 3: {
        const auto value = some_value();
        writer.append(where, name, value);
        model.append(where, name, value);
        break;
      }
      default: {
        const auto value = some_value();
        if (!model.get(where, name) && pick(2) == 0) {
          writer.insert(where, name, value);
        } else {
          writer.put(where, name, value);
        }
        model.put(where, name, value);
      }
    }
  }

  void look(const core::table_reader& reader, const core::memory_tables& model) {
    const auto where = some_table();
    const auto name = some_key();
    const auto stop_after = pick(3) == 0 ? pick(5) : 100000;
    CHECK(reader.get(where, name) == model.get(where, name));
    CHECK(reader.value_bytes(where, name) == model.value_bytes(where, name));
    CHECK(reader.size(where) == model.size(where));
    CHECK(up(reader, where, name, stop_after) == up(model, where, name, stop_after));
    CHECK(down(reader, where, name, stop_after) == down(model, where, name, stop_after));
    CHECK(up(reader, where, "", stop_after) == up(model, where, "", stop_after));
    CHECK(down(reader, where, "", stop_after) == down(model, where, "", stop_after));
  }

  void put(lmdb_write_transaction& file, core::memory_tables& model) {
    const table where = some_table();
    const std::string name = some_key();
    const std::string value = some_value();
    file.put(where, name, value);
    model.put(where, name, value);
  }

  unsigned pick(unsigned count) { return std::uniform_int_distribution<unsigned>{0, count - 1}(random_); }

 private:
  table some_table() { return static_cast<table>(pick(3)); }
  std::string some_key() {
    std::string name(1 + pick(3), '\0');
    for (char& letter : name) letter = static_cast<char>(pick(2) == 0 ? pick(4) : 252 + pick(4));
    return name;
  }
  std::string some_value() {
    return std::string(pick(20) == 0 ? pick(pick(4) == 0 ? 400'000 : 20'000) : pick(40), static_cast<char>(pick(256)));
  }

  static entries up(const core::table_reader& reader, table where, std::string_view from, unsigned stop_after) {
    entries found;
    reader.scan(where, from, [&](std::string_view name, std::string_view value) {
      found.emplace_back(name, value);
      return found.size() < stop_after;
    });
    return found;
  }
  static entries down(const core::table_reader& reader, table where, std::string_view before, unsigned stop_after) {
    entries found;
    reader.scan_back(where, before, [&](std::string_view name, std::string_view value) {
      found.emplace_back(name, value);
      return found.size() < stop_after;
    });
    return found;
  }

  std::mt19937 random_;
};

}  // namespace

TEST_CASE("the store behaves as ordered maps do, over commits, aborts, snapshots and restarts") {
  const auto seed = GENERATE(range(hive::test::sized(4U, 1U), 5U));
  const temporary_folder folder;
  model_run run{seed};
  core::memory_tables committed;
  if (seed != 1) {  // rows with checksums come to lie between those of an earlier release
    const auto file = lmdb_file::open(options_for(folder.path())).value();
    lmdb_write_transaction older{file->context()};
    REQUIRE(older.layout() == row_layout::plain);
    for (int i = 0; i < 1'000; ++i) run.put(older, committed);
    REQUIRE(older.commit());
  }
  auto opened = store::open(options_for(folder.path()));
  REQUIRE(opened);
  for (int round = 0; round < 150; ++round) {
    auto snapshot = (*opened)->read();
    const core::memory_tables before = committed;
    auto writer = (*opened)->write();
    core::memory_tables changed = committed;
    for (unsigned i = 0, count = run.pick(40); i < count; ++i) {
      run.change(*writer, changed);
      if (i % 8 == 0) run.look(*writer, changed);
      // What is committed before goes to the file while this transaction is open.
      if (run.pick(100) == 0) REQUIRE((*opened)->checkpoint());
    }
    if (run.pick(4) != 0) {
      REQUIRE((run.pick(3) == 0 ? writer->commit_later() : writer->commit()));
      committed = changed;
    }
    writer.reset();
    run.look(*snapshot, before);
    if (run.pick(10) == 0) {
      REQUIRE((*opened)->checkpoint());
      run.look(*snapshot, before);
    }
    run.look(*(*opened)->read(), committed);
    if (run.pick(20) == 0) {
      snapshot.reset();
      opened.value().reset();
      opened = store::open(options_for(folder.path()));
      INFO((opened ? "" : to_string(opened.failure())));
      REQUIRE(opened);
      run.look(*(*opened)->read(), committed);
    }
  }
}

TEST_CASE("overlays behave as ordered maps do, over each other and over one transaction after the other") {
  const auto seed = GENERATE(1U, 2U, 3U, 4U);
  const temporary_folder folder;
  model_run run{seed};
  const auto opened = store::open(options_for(folder.path()));
  REQUIRE(opened);
  core::memory_tables committed;
  std::deque<overlay> overlays;
  std::deque<core::memory_tables> models;  // of each
  for (int round = 0; round < 300; ++round) {
    const auto writer = (*opened)->write();
    if (!overlays.empty() && run.pick(2) == 0) {
      overlays.front().write_to(*writer);
      committed = models.front();
      overlays.pop_front();
      models.pop_front();
    }
    if (run.pick(20) == 0) {
      overlays.clear();
      models.clear();
    }
    if (!overlays.empty()) overlays.front().lay_over(*writer);
    if (overlays.size() < 3) {
      const core::table_reader& below = overlays.empty() ? static_cast<core::table_reader&>(*writer) : overlays.back();
      overlays.emplace_back(below);
      models.push_back(models.empty() ? committed : models.back());
      for (unsigned i = 0, count = run.pick(80); i < count; ++i) {
        run.change(overlays.back(), models.back());
        if (i % 8 == 0) run.look(overlays.back(), models.back());
      }
    }
    for (std::size_t i = 0; i < overlays.size(); ++i) run.look(overlays[i], models[i]);
    REQUIRE(writer->commit());
    run.look(*(*opened)->read(), committed);
  }
}

TEST_CASE("an overlay refuses a key that the store would refuse later") {
  const core::memory_tables below;
  overlay changes{below};
  CHECK_THROWS_AS(changes.put(table::meta, std::string(512, 'k'), "value"), core::table_error);
  CHECK(changes.size(table::meta) == 0);
}

}  // namespace hive::persistence
