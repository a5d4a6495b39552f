#include "tests/mixed_plans/simulation/world.hpp"

#include <utility>

#include "core/records/family_rows.hpp"

// In place of the real bound, which small plans would never reach.
const std::uint64_t hive::core::family_pending_max = 3;

namespace hive::test::mixed {
namespace {

core::core_limits random_limits(dice& random) {
  core::core_limits limits;
  // Small batches make the sweeps of small plans take several commands, so that other commands can come in between.
  if (random.is_one_in(2))
    limits.sweep_steps_max = limits.release_steps_max = limits.purge_batch_max = random.one_of({1U, 2U});
  if (random.is_one_in(4)) limits.retention_ms = 60 * minute_ms;
  return limits;
}

}  // namespace

world::world(std::uint64_t seed, transcript& to)
    : random(seed),
      log(to),
      node(random, log, random_limits(random)),
      front(random, node),
      store(random, node, random.one_of({10 * minute_ms, day_ms})),
      materials{0, [this] { return store.upload_value(); }} {
  node.observers.emplace_back([this](const core::effects&) {
    if (node.tables().size(core::table::family_throttled) != 0) log.count("throttling");
    if (node.tables().size(core::table::kept_units) != 0) log.count("kept units");
  });
  const core::core_limits& limits = node.rules().limits();
  node.note(concat({"sweeps take ", std::to_string(limits.sweep_steps_max), " steps at a time, and tasks are kept for ",
                    std::to_string(limits.retention_ms), " ms"}));
}

std::string world::value(shape wanted) {
  generated_value made = random_value(random, wanted, materials.file_value);
  if (!made.awkwardness.empty()) log.count("value: " + made.awkwardness);
  return std::move(made.text);
}

v1::TaskSpec world::task() {
  v1::TaskSpec spec;
  spec.set_type(random.text({"function", "function", "number", "file"}));
  spec.set_payload(value(shape::any));
  if (random.is_one_in(4)) spec.mutable_fan_out()->set_items(value(shape::list));
  if (random.is_one_in(5)) {
    v1::FileInput& input = *spec.add_input_files();
    input.set_path("in");
    *input.mutable_file() = store.upload();
  }
  if (random.is_one_in(5)) {
    v1::OutputSpec& output = *spec.add_outputs();
    output.set_name("out");
    output.set_path("out");
  }
  if (random.is_one_in(6)) spec.add_limits()->set_name("db");
  if (random.is_one_in(8)) spec.mutable_timeouts()->set_total_ms(2'000);
  if (random.wants("unique", 6)) {
    spec.mutable_unique()->set_key("one");
    spec.mutable_unique()->set_on_conflict(
        random.one_of({v1::Unique::RETURN, v1::Unique::REPLACE, v1::Unique::RESTART}));
  }
  return spec;
}

std::string describe_task(v1::TaskSpec spec) {
  spec.set_payload(excerpt(spec.payload()));
  if (spec.has_fan_out()) spec.mutable_fan_out()->set_items(excerpt(spec.fan_out().items()));
  return "a task with " + spec.ShortDebugString();
}

}  // namespace hive::test::mixed
