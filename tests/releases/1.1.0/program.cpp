// A program written against the SDK of release 1.1.0. Every later release must compile and run it unchanged.
#include <hive/base/packed_plan.hpp>
#include <hive/client/client.hpp>
#include <hive/client/files.hpp>
#include <hive/client/worker.hpp>
#include <hive/config/config.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/releases/any_value.hpp"

namespace hive {

/// Compiled and linked, never called.
void call_every_method() {
#include "tests/releases/1.1.0/client_calls.inc"
}

/// Compiled and linked, never called.
void call_every_file_method(const client& connection) {
  const file_client files = file_client{connection}.for_task(any<task_id>(), any<attempt>()).with_cache("cache", 1);
  const transfer_options options{[](std::uint64_t, std::uint64_t) {}, [](const error&) {}, {}, true};
  const auto sink = [](std::string_view) {};
  use<result<v1::FileRef>>(files.put("path"));
  use<result<v1::FileRef>>(files.put("path", options));
  use<result<v1::FileRef>>(file_client::reference_of("path"));
  use<result<void>>(files.get("tree", "path"));
  use<result<void>>(files.get("tree", "path", options, "part"));
  use<result<void>>(files.read("tree", sink));
  use<result<void>>(files.read("tree", sink, options, "part"));
  use<result<v1::GetTreeResponse>>(files.list("tree"));
  use<result<v1::GetTreeResponse>>(files.list("tree", options));
  use<result<v1::CheckFilesResponse>>(files.check());
  use<result<v1::CheckFilesResponse>>(files.check(any<v1::CheckFilesRequest>()));
  use<result<v1::AdoptFileStoreResponse>>(files.adopt_store());
  use<result<v1::ListCacheResponse>>(files.list_cache());
  use<result<v1::ListCacheResponse>>(files.list_cache(any<v1::ListCacheRequest>()));
  use<result<v1::DropCacheResponse>>(files.drop_cache(any<v1::DropCacheRequest>()));
}

}  // namespace hive

namespace {

using namespace std::chrono_literals;

hive::task_outcome order(hive::task_context& task) try {
  task.fail_on_change();
  const std::string key = task.step("charge", [&] { return '"' + task.step_key() + '"'; });
  task.step(
      "notify", [] {}, hive::v1::RetryPolicy{});
  task.sleep("cool", 1s);
  const std::optional<std::string> address = task.signal("address", 1h);
  const hive::durable::answer answer = task.approval("release", {"Release?", {"ada"}, 1h});
  if (!address || !answer.is_approved || answer.is_timed_out) task.restart(answer.data + answer.message + answer.by);

  const std::vector<hive::durable::handle> children{
      task.start("noop", "1", {.detach = true}), task.start(hive::v1::TaskSpec{}), task.start(hive::v1::PlanDocument{}),
      task.start(hive::v1::DefinitionCall{})};
  const std::vector<std::string> results = task.all(children);
  const hive::durable::handle question = task.start_approval("again");
  const std::size_t winner = task.first({question, task.start_sleep("nap", 1s), task.start_signal("stop")});
  if (winner == 0 && question.answer().is_approved) return children.front().get();
  if (task.changed("v2")) return task.call("noop", results.front()) + task.call(hive::v1::TaskSpec{});
  return task.call(hive::v1::PlanDocument{}) + task.call(hive::v1::DefinitionCall{}) + key;
} catch (const hive::durable::step_failed& failure) {
  return hive::task_failure{.message = failure.entry() + failure.error_type(), .retry_after = 1s};
} catch (const hive::durable::call_failed& failure) {
  throw hive::task_error{failure.what(), 1s};
} catch (const hive::durable::canceled&) {
  return hive::task_canceled{};
}

hive::task_outcome measure(hive::task_context& task) {
  const hive::v1::ResourceGrant& grant = task.resources();
  const std::optional<std::chrono::system_clock::time_point> deadline = task.system_deadline();
  task.set_usage(grant.ByteSizeLong(), deadline ? 1s : 2s);
  return hive::task_output{task.item_text(), "text/plain", {hive::v1::NamedFile{}}};
}

}  // namespace

int main() {
  hive::worker worker({.name = "named",
                       .slots = 2,
                       .grace = 1min,
                       .metadata = "{}",
                       .replay_always = true,
                       .supports_files = true,
                       .resources = {{"memory", "8GiB"}, {"gpus", "[0,1]"}},
                       .grants_max = 4,
                       .idle_exit = 1min,
                       .lifetime = 1h});
  worker.on("order", order).on("measure", measure);
  return worker.status() == hive::worker_status::idle ? 0 : 1;
}
