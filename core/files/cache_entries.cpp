#include "core/files/cache_entries.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "base/external_inputs.hpp"
#include "base/file_tree.hpp"
#include "core/expr/json.hpp"
#include "core/files/cache_key.hpp"
#include "core/files/lineage.hpp"
#include "core/files/trees.hpp"
#include "core/records/hold_rows.hpp"
#include "core/scope/item_names.hpp"
#include "core/state/plan_record.hpp"
#include "core/state/row_budget.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr std::int64_t ttl_ms_default = 7LL * 24 * 3'600'000;
constexpr std::size_t entries_a_drop_max = 1'000;
constexpr std::size_t entries_an_eviction_max = 10'000;

std::string age_row(const v1::CacheEntry& entry) {
  return cache_row_key(cache_row::by_age, key{}.time(entry.created_unix_ms()).bytes(entry.key()));
}

std::string name_row(const v1::CacheEntry& entry) {
  return cache_row_key(cache_row::by_name, sha256_hex(entry.step_name()));
}

void drop_entry(context& on, const v1::CacheEntry& entry) {
  on.tables.erase(table::cache, cache_row_key(cache_row::entry, entry.key()));
  if (const std::string row = name_row(entry); on.tables.get(table::cache, row) == entry.key())
    on.tables.erase(table::cache, row);
  on.tables.erase(table::cache, age_row(entry));
  change_file_totals(on, [](v1::FileStoreStatus& totals) { totals.set_cache_entries(totals.cache_entries() - 1); });
}

/// Whether only the cache keeps the tree. Owners sort by their kind: tasks and results before the cache, rows after.
bool is_kept_by_cache_alone(const context& on, const std::string& hash) {
  const auto tree = read_tree(on.tables, hash);
  if (!tree || tree->held_until_unix_ms() > on.now) return false;
  const auto owners = keys_after(on.tables, table::file_tree_use, hash, 1);
  if (owners.empty() || owners.front().front() != static_cast<char>(owner_kind::cache)) return false;
  return !has_key_with(on.tables, table::file_tree_use, hash + static_cast<char>(owner_kind::row));
}

/// The trees that the stored entry holds.
std::vector<std::string> trees_of(const context& on, const v1::CacheEntry& entry) {
  return keys_after(on.tables, table::file_owner, cache_owner_bytes(entry.key()));
}

/// False if dropping the entries of all these rows of cache_row::by_age would free less. True is not a promise, because
/// trees can share pieces.
bool may_free(const context& on, const std::vector<std::string>& rows, std::uint64_t bytes) {
  std::uint64_t found = 0;
  for (const std::string& row : rows) {
    const std::string owner = cache_owner_bytes(std::string_view{row}.substr(sizeof(std::uint64_t)));
    for (const std::string& tree : keys_after(on.tables, table::file_owner, owner)) {
      if (is_kept_by_cache_alone(on, tree)) found += read_tree(on.tables, tree)->bytes();
      if (found >= bytes) return true;
    }
  }
  return false;
}

}  // namespace

std::string reported_changed_input(const context& on, task_id id, const v1::TaskStatus& status) {
  const auto left = status.lineage().has_inputs() ? load_result(on, id) : std::nullopt;
  if (!left || left->content_type() != "application/vnd.hive.process-result+json") return {};
  const expr::value report = expr::read_json_or_null(left->payload());
  return std::string{
      cut_text(expr::to_text(report.member(changed_input_member)), on.state.limits.reason_text_bytes_max)};
}

std::string cached_step_name(const context& on, task_id id, const v1::TaskStatus& status, const v1::PlanStep& step) {
  if (!views::is_item(status)) return step.name();
  const auto index = static_cast<std::uint32_t>(id.value - status.array_id());
  return step.name() + "[" + item_label(on.tables, status.array_id(), index) + "]";
}

std::int64_t ttl_ms_of(const v1::CachePolicy& policy) { return policy.ttl_ms() > 0 ? policy.ttl_ms() : ttl_ms_default; }

std::optional<v1::CacheEntry> find_fresh_entry(const context& on, std::string_view cache_key,
                                               const v1::TaskSpec& spec) {
  const v1::CachePolicy& policy = spec.cache();
  auto entry = read_cache_entry(on.tables, cache_key);
  if (entry && !entry->only_queue().empty() && queue_row(entry->only_queue()) != queue_row(spec.queue())) entry.reset();
  if (entry && std::min(entry->expires_unix_ms(), due_after(entry->created_unix_ms(), ttl_ms_of(policy))) <= on.now)
    entry.reset();
  return entry;
}

void put_cache_entry(context& on, task_id id, const v1::TaskStatus& status) {
  const std::string& cache_key = status.cache().key();
  if (const auto replaced = read_cache_entry(on.tables, cache_key)) drop_entry(on, *replaced);
  v1::CacheEntry entry;
  entry.set_key(cache_key);
  entry.set_key_parts(status.cache().key_parts());
  entry.set_step_name(
      cached_step_name(on, id, status, require_plan_step(on, plan_id{status.plan_id()}, status.step_index())));
  entry.set_task_id(id.value);
  entry.set_warning(status.cache().warning());
  entry.set_created_unix_ms(on.now);
  const v1::TaskSpec spec = require_spec_without_payload(on, id);
  entry.set_expires_unix_ms(due_after(on.now, ttl_ms_of(spec.cache())));
  // Or a worker of one queue could choose the results of another.
  if (const auto worker = views::read_worker(on.tables, status.worker_id()); worker && worker->has_scope())
    entry.set_only_queue(spec.queue().empty() ? std::string{default_queue} : spec.queue());
  if (auto left = status.has_result() ? load_result(on, id) : std::nullopt) *entry.mutable_result() = *std::move(left);
  put_message(on, table::cache, cache_row_key(cache_row::entry, cache_key), entry);
  on.tables.put(table::cache, name_row(entry), cache_key);
  if (!trees_of(on, entry).empty()) on.tables.put(table::cache, age_row(entry), {});
  arm_file_timer(on, entry.expires_unix_ms(), file_timer::cache_entry, cache_key);
  change_file_totals(on, [](v1::FileStoreStatus& totals) { totals.set_cache_entries(totals.cache_entries() + 1); });
}

v1::Outcome drop_cache_entries(context& on, const v1::DropCacheRequest& request) {
  const int given = (request.key().empty() ? 0 : 1) + (request.step_name().empty() ? 0 : 1) + (request.all() ? 1 : 0);
  if (given != 1) return refuse(errc::invalid_argument, "give exactly one of key, step_name and all", "key");
  if (!request.after_key().empty() && !is_sha256_hex(request.after_key()))
    return refuse(invalid("after_key", "must be a cache key"));
  v1::Outcome outcome;
  v1::DropCacheResponse& done = *outcome.mutable_files()->mutable_dropped();
  std::vector<std::string> keys;
  if (request.key().empty()) {
    const std::string first = cache_row_key(cache_row::entry, request.after_key()) + '\0';
    on.tables.scan(table::cache, first, [&](std::string_view at, std::string_view) {
      if (at.front() == first.front()) keys.emplace_back(at.substr(1));
      return at.front() == first.front() && keys.size() < entries_a_drop_max;
    });
  } else if (read_cache_entry(on.tables, request.key())) {
    keys.push_back(request.key());
  } else {
    return refuse(errc::not_found, "there is no cache entry " + in_quotes(request.key()), "key");
  }
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const auto entry = read_cache_entry(on.tables, keys[i]);
    if (entry && (request.step_name().empty() || is_entry_of_step(*entry, request.step_name()))) {
      drop_entry(on, *entry);
      done.set_dropped(done.dropped() + 1);
    }
    if (i + 1 == entries_a_drop_max || (i + 1 < keys.size() && is_budget_spent(on))) {
      done.set_next_after_key(keys[i]);
      break;
    }
  }
  return outcome;
}

void drop_entries_with_tree(context& on, std::string_view tree) {
  for (const std::string& cache_key :
       keys_after(on.tables, table::file_tree_use, joined(tree, cache_owner_bytes({})))) {
    if (const auto entry = read_cache_entry(on.tables, cache_key)) drop_entry(on, *entry);
  }
}

void expire_cache_entry(context& on, std::string_view cache_key) {
  const auto entry = read_cache_entry(on.tables, cache_key);
  if (entry && entry->expires_unix_ms() <= on.now) drop_entry(on, *entry);
}

bool evict_cache_until(context& on, std::uint64_t bytes_max) {
  const auto used = [&] { return read_file_ledger(on.tables).totals().bytes(); };
  if (used() <= bytes_max) return true;
  const auto rows = keys_after(on.tables, table::cache, cache_row_key(cache_row::by_age), entries_an_eviction_max);
  // An upload that will be refused anyway must not cost the cache.
  if (rows.size() < entries_an_eviction_max && !may_free(on, rows, used() - bytes_max)) return false;
  for (const std::string& row : rows) {
    const auto entry = read_cache_entry(on.tables, std::string_view{row}.substr(sizeof(std::uint64_t)));
    if (!entry) continue;
    const std::vector<std::string> trees = trees_of(on, *entry);
    const auto frees = [&](const std::string& tree) { return is_kept_by_cache_alone(on, tree); };
    if (std::none_of(trees.begin(), trees.end(), frees)) continue;
    drop_entry(on, *entry);
    for (const std::string& tree : trees) collect_tree(on, tree);
    if (used() <= bytes_max) return true;
    if (is_budget_spent(on)) break;  // the uploader tries again
  }
  return false;
}

void leave_key(context& on, task_id id, const std::string& cache_key) {
  if (cache_key.empty()) return;
  on.tables.erase(table::cache, waiter_row(cache_key, id));
  on.tables.erase(table::cache, candidate_row(cache_key, id));
  if (read_cache_runner(on.tables, cache_key) != id.value) return;
  on.tables.erase(table::cache, cache_row_key(cache_row::runner, cache_key));
  if (has_key_with(on.tables, table::cache, cache_row_key(cache_row::waiter, cache_key)))
    arm_file_timer(on, on.now, file_timer::cache_waiters, cache_key);
}

std::string waiter_row(std::string_view cache_key, task_id id) {
  return cache_row_key(cache_row::waiter, key{}.bytes(cache_key).u64(id.value));
}

std::string candidate_row(std::string_view cache_key, task_id id) {
  return cache_row_key(cache_row::candidate, key{}.bytes(cache_key).u64(id.value));
}

void release_cache_key(context& on, task_id id, const v1::TaskStatus& status) {
  leave_key(on, id, status.cache().key());
}

void note_cached_step_ended(context& on, task_id id, v1::TaskStatus& status) {
  if (status.reason() == v1::REASON_CACHED) return;
  v1::CacheStatus& cache = *status.mutable_cache();
  // A result that a client has set, or that an exit rule has accepted, says nothing about the work.
  const bool has_done_work = status.state() == v1::TASK_STATE_COMPLETED && status.reason() == v1::REASON_UNSPECIFIED;
  // A worker may fetch its inputs at any time during the attempt.
  if (has_done_work && status.has_lineage() && is_cache_key_outdated(on, id, status)) cache.set_has_changed_needs(true);
  // A function's worker names a changed input in its report, and hive-worker names it in the command's result.
  const bool is_named_in_report = has_done_work && !cache.changed_input().empty();
  if (!is_named_in_report) cache.set_changed_input(reported_changed_input(on, id, status));
  if (has_done_work && is_key_reliable(cache)) put_cache_entry(on, id, status);
  leave_key(on, id, cache.key());
  if (has_done_work && has_key_with(on.tables, table::cache, cache_row_key(cache_row::candidate, cache.key())))
    arm_file_timer(on, on.now, file_timer::cache_waiters, cache.key());
}

}  // namespace hive::core
