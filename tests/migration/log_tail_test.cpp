// What the conversion does with the entries that a member has not applied.
#include "core/records/conversion_notice.hpp"
#include "core/records/record_reader.hpp"
#include "tests/migration/old_data.hpp"

namespace hive::test {
namespace {

v1::Command create_task_command() {
  v1::Command command;
  command.mutable_create_task()->mutable_spec()->set_type("f");
  return command;
}

v1::Command raise_to(std::uint32_t level) {
  v1::Command command;
  command.mutable_raise_rules()->set_level(level);
  return command;
}

void mark_as_release_1_3(old_data& data) { data.tables.put(core::table::meta, "rules_level", core::key{}.u64(22)); }

replication::stored_state log_of(old_data& data) { return replication::table_log_store{data.tables}.load(); }

v1::TaskState state_of(const old_data& data, std::uint64_t task) {
  return core::views::read_status(data.tables, task).value().state();
}

}  // namespace

TEST_CASE("a tail is applied, and only the tasks that it has created lose their leases") {
  old_data data;
  data.found_cluster();
  const v1::Worker worker = data.register_worker();
  const std::uint64_t earlier = data.applied(create_task_command()).id();
  v1::Command cancel;
  cancel.mutable_cancel_task()->set_task_id(earlier + 7);
  for (const v1::Command& command : {create_task_command(), create_task_command(), old_data::offer_to(worker), cancel})
    data.append(command);
  mark_as_release_1_3(data);
  const replication::stored_state before = log_of(data);
  data.convert();

  CHECK(state_of(data, earlier) == v1::TASK_STATE_LEASED);
  CHECK(state_of(data, earlier + 1) == v1::TASK_STATE_SCHEDULED);
  CHECK(state_of(data, earlier + 2) == v1::TASK_STATE_SCHEDULED);
  CHECK(data.applied(create_task_command()).id() > earlier + 1'000'000);
  const std::string range = to_string(task_id{earlier + 1}) + " to " + to_string(task_id{earlier + 2});
  CHECK_THAT(core::read_conversion_notice(data.tables).text,
             Catch::Contains(range) && Catch::Contains("cancel_task: "));

  const replication::stored_state after = log_of(data);
  CHECK(after.applied.index == before.applied.index);
  CHECK(after.last == before.last);
  CHECK(after.origin.converted_through == before.last);
  CHECK(after.origin.id != 0);
}

TEST_CASE("a member without a tail keeps its leases and its ids, and has no notice") {
  old_data data;
  data.found_cluster();
  const v1::Worker worker = data.register_worker();
  const std::uint64_t task = data.applied(create_task_command()).id();
  REQUIRE(data.lease(worker).size() == 1);
  mark_as_release_1_3(data);
  data.convert();
  CHECK(state_of(data, task) == v1::TASK_STATE_LEASED);
  CHECK(data.applied(create_task_command()).id() == task + 1);
  CHECK(core::read_conversion_notice(data.tables).time_unix_ms == 0);
  CHECK(log_of(data).origin.id != 0);
}

TEST_CASE("a new member follows only a log that begins with the rules of release 1.4.0") {
  v1::Command limits;
  limits.mutable_set_limits();
  const auto is_old = [](const v1::Command& command) {
    return migration::is_old_entry(0, 3, old_data::entry_of(command));
  };
  CHECK_FALSE(is_old(limits));
  CHECK_FALSE(is_old(raise_to(core::rules_level_min)));
  CHECK(is_old(raise_to(22)));
  CHECK(is_old(create_task_command()));
}

TEST_CASE("a new folder is not converted, and one of a development build is refused unchanged") {
  core::memory_tables tables;
  CHECK_FALSE(migration::is_old(tables));
  tables.put(core::table::meta, "rules_level", core::key{}.u64(12));
  REQUIRE(migration::is_old(tables));
  CHECK_THROWS_WITH(migration::convert_next(tables, {}), Catch::Contains("only development builds"));
  CHECK(core::stored_level(tables) == 12);
}

TEST_CASE("the first transaction raises the level, so that no earlier release opens half of a conversion") {
  old_data data;
  data.applied(create_task_command());
  migration::convert_next(data.tables, {});
  CHECK(core::stored_level(data.tables) == 24);
  CHECK(migration::is_old(data.tables));
}

}  // namespace hive::test
