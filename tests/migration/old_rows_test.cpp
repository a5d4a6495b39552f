// The rows that the conversion adds to the tables of releases up to 1.1.0. Each test first takes them away.
#include <google/protobuf/text_format.h>

#include "core/records/limit_table.hpp"
#include "core/records/record_reader.hpp"
#include "tests/migration/old_data.hpp"

namespace hive::test {
namespace {

using core::key;
using core::table;

void mark_as_release_1_0(old_data& data) { data.tables.put(table::meta, "rules_level", key{}.u64(19)); }

std::uint64_t number_at(const old_data& data, table where, std::string_view at) {
  return core::read_u64(data.tables.get(where, at).value(), 0);
}

}  // namespace

TEST_CASE("the conversion counts the tasks of each signature") {
  old_data data;
  v1::Command create;
  create.mutable_create_task()->mutable_spec()->set_type("f");
  for (int i = 0; i < 3; ++i) data.applied(create);
  const std::string counter{key{}.bytes("s").u32(1).view()};
  REQUIRE(data.tables.erase(table::counter, counter));
  data.tables.erase(table::meta, "signatures_counted");
  mark_as_release_1_0(data);
  data.convert();
  CHECK(number_at(data, table::counter, counter) == 3);
}

TEST_CASE("the conversion skips the event numbers that an old restore has only noted") {
  old_data data;
  data.tables.put(table::meta, "pending_event_skip", key{}.u64(5'000));
  mark_as_release_1_0(data);
  data.convert();
  CHECK(number_at(data, table::meta, "next_event") == 5'000);
  CHECK_FALSE(data.tables.get(table::meta, "pending_event_skip"));
}

TEST_CASE("the conversion starts a queue's fair clock at the key that has used most") {
  old_data data;
  for (const auto& [name, use] : {std::pair{"stuck", 5U}, std::pair{"busy", 900U}}) {
    v1::FairKey row;
    row.set_use(use);
    data.tables.put(table::fair_key, core::fair_row("q", name), row.SerializeAsString());
  }
  mark_as_release_1_0(data);
  while (migration::is_old(data.tables)) migration::convert_next(data.tables, {});
  const std::string clock_row = core::limit_part(core::fair_row("q", "busy"));
  const auto clock = core::views::read_record<v1::FairKey>(data.tables, table::fair_key, clock_row).value();
  CHECK(clock.use() == 900);
  CHECK(clock.turn() > 900);  // so every key counts as passed over
}

TEST_CASE("a step of release 1.0.0 does not run behind an approval that was not given") {
  v1::PlanDocument document;
  REQUIRE(google::protobuf::TextFormat::ParseFromString(R"(
      steps { name: "gate" wait { is_approval: true timeout_ms: 1 on_timeout: ON_LIMIT_SKIP } } steps { name: "work" task { type: "f" } }
      steps { name: "ship" needs: "gate" needs: "work" task { type: "f" } })",
                                                        &document));
  old_data data;
  v1::Command command;
  *command.mutable_create_plan() = prepare_as(stored_as::no_edition, document);
  const std::uint64_t id = data.applied(command).id();
  v1::PlanSpec plan = core::views::read_plan(data.tables, id).value();
  v1::Command tick;
  tick.mutable_tick()->set_limit(100);
  tick.set_time_unix_ms(old_data::now_unix_ms + 1'000);
  data.rules.apply(tick, data.tables, data.out);
  data.rules.flush(data.tables);
  const std::uint64_t ship = plan.first_step_task_id() + 2;
  v1::TaskStatus status = core::views::read_status(data.tables, ship).value();
  REQUIRE(status.has_unapproved_need());
  status.set_has_unapproved_need(false);
  data.tables.put(table::task_status, key{}.u64(ship), status.SerializeAsString());
  plan.set_expression_version(0);
  data.tables.put(table::plan, key{}.u64(id), plan.SerializeAsString());
  mark_as_release_1_0(data);
  data.convert();
  CHECK(core::views::read_status(data.tables, ship).value().has_unapproved_need());
}

}  // namespace hive::test
