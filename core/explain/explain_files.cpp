#include "core/explain/explain_files.hpp"

#include <string>

#include "core/explain/worker_fit.hpp"
#include "core/records/file_rows.hpp"

namespace hive::core {
namespace {

void explain_cache(const table_reader& tables, const v1::TaskStatus& status, v1::ExplainTaskResponse& answer) {
  const v1::CacheStatus& cache = status.cache();
  if (status.reason() == v1::REASON_SAME_KEY_RUNNING) {
    const std::uint64_t runner = read_cache_runner(tables, cache.key());
    answer.clear_details();
    answer.set_summary("Waiting for " + to_string(task_id{runner != 0 ? runner : cache.source_task_id()}) +
                       ", which does the same work.");
    answer.add_details("If that task completes, this step takes its result. Otherwise the next waiting step runs.");
  } else if (status.reason() == v1::REASON_CACHED) {
    answer.set_summary("Completed from the cache, with the result of " + to_string(task_id{cache.source_task_id()}) +
                       ".");
  } else if (cache.is_forced()) {
    answer.add_details("The cache was not used, because the plan was submitted with --no-cache.");
  } else if (cache.changed().empty()) {
    answer.add_details("The cache had no current entry for this step.");
  } else {
    answer.add_details("The cache missed. Compared with the last entry of this step, the key differs in: " +
                       views::join_with_and({cache.changed().begin(), cache.changed().end()}) + ".");
  }
  if (cache.has_other_source()) {
    answer.add_details(
        "The result is not stored in the cache, because the worker's function has another source or version than the "
        "submitted one, or the worker did not report its source. Run the same code on both sides. For a stub or an "
        "older worker, set cache.version.");
    if (is_item(status)) {
      answer.add_details(
          "The same happens if an item reads `inputs` where the plan builder cannot see it. In that case, set "
          "cache.item_only to false.");
    }
  }
  if (cache.has_changed_needs())
    answer.add_details("The result is not stored in the cache, because a step that it needs was retried meanwhile.");
  answer.add_details("Cache key: " + cache.key());
}

}  // namespace

void explain_files(const table_reader& tables, task_id id, const v1::TaskStatus& status, bool has_scope,
                   v1::ExplainTaskResponse& answer) {
  if (status.has_cache() && status.reason() != v1::REASON_DEPENDENCIES) explain_cache(tables, status, answer);
  if (status.state() == v1::TASK_STATE_COMPLETED) return;
  const v1::TaskSpec spec = views::read_spec_without_payload(tables, id.value).value_or(v1::TaskSpec{});
  for (const v1::FileInput& input : spec.input_files()) {
    const auto tree = read_tree(tables, input.file().tree());
    if (!tree || tree->pieces_missing() == 0) continue;
    const std::string maker = has_scope ? "the task that made it." : tree->made_by() + ", which made it.";
    answer.add_details("The input '" + input.path() + "' has lost a piece. " +
                       (tree->made_by().empty() ? "Upload it again." : "Rerun " + maker));
  }
}

}  // namespace hive::core
