#include "tests/mixed_plans/checks/canary.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "core/records/record_reader.hpp"

namespace hive::test::mixed {
namespace {

constexpr std::int64_t canary_delay_ms = 100;
constexpr std::int64_t canary_late_ms_max = 100;

}  // namespace

canary::canary(world& on) : on_(on) {
  v1::Command command;
  v1::WorkerSpec& spec = *command.mutable_register_worker()->mutable_spec();
  spec.set_name("canary");
  spec.set_slots(1);
  spec.add_task_types(std::string{canary_type});
  worker_ = on_.node.require(std::move(command), {}).worker();
  on_.node.after_tick = [this] { check(); };
}

void canary::release() {
  v1::TaskSpec spec;
  spec.set_type(std::string{canary_type});
  spec.set_delay_ms(canary_delay_ms);
  const std::uint64_t id = on_.front.create_task(std::move(spec), "create a canary");
  if (id == 0) throw check_failure{"a canary cannot be created"};
  due_unix_ms_[id] = on_.node.now() + canary_delay_ms;
}

void canary::check() {
  for (const auto& [id, due] : due_unix_ms_) {
    if (on_.node.now() > due + canary_late_ms_max) throw check_failure{"the canary " + id_text(id) + " is late"};
  }
  while (on_.node.rules().has_ready_for(worker_id{worker_.id()})) {
    v1::Command command;
    command.mutable_offer_slots()->set_worker_id(worker_.id());
    command.mutable_offer_slots()->set_session(worker_.session());
    command.mutable_offer_slots()->set_slots(1);
    on_.node.require(command, "offer the slot of the canaries' worker");
    const auto leased = std::ranges::find_if(due_unix_ms_, [&](const auto& one) {
      return core::views::read_status(on_.node.tables(), one.first).value().state() == v1::TASK_STATE_LEASED;
    });
    if (leased == due_unix_ms_.end()) throw check_failure{"a ready canary is not leased"};
    if (on_.node.now() < leased->second) throw check_failure{"the canary " + id_text(leased->first) + " is early"};
    command.set_reporting_worker_id(worker_.id());
    command.mutable_report()->set_task_id(leased->first);
    command.mutable_report()->set_attempt(1);
    command.mutable_report()->mutable_completed();
    on_.node.require(std::move(command), {});
    due_unix_ms_.erase(leased);
    on_.log.count("canary on time");
  }
}

void canary::finish() {
  on_.node.pass(canary_delay_ms + canary_late_ms_max + 1);
  check();
  v1::Command command;
  command.mutable_end_worker()->set_worker_id(worker_.id());
  on_.node.require(std::move(command), {});
}

}  // namespace hive::test::mixed
