#include "apps/hivectl/files/file_commands.hpp"
#include "client/files.hpp"

namespace hive::hivectl {
namespace {

struct cache_options {
  std::string key;
  std::string step;
  bool is_all = false;
};

result<int> list_cache(const session& context, client& connection, const std::string& step) {
  v1::ListCacheResponse all;
  v1::ListCacheRequest request;
  request.set_step_name(step);
  request.set_limit(1'000);
  for (bool has_more = true; has_more; has_more = !request.after_key().empty()) {
    const auto page = file_client{connection}.list_cache(request);
    if (!page) return page.failure();
    all.mutable_entries()->MergeFrom(page->entries());
    request.set_after_key(page->next_after_key());
  }
  auto& entries = *all.mutable_entries();
  std::sort(entries.pointer_begin(), entries.pointer_end(),
            [](const v1::CacheEntry* left, const v1::CacheEntry* right) { return left->task_id() < right->task_id(); });
  if (!context.out.is_table()) return print_data(context, entries);
  table rows{{"STEP", "TASK", "CREATED", "EXPIRES", "FILES", "KEY"}, {}};
  for (const v1::CacheEntry& entry : entries) {
    std::uint64_t bytes = 0;
    for (const v1::NamedFile& one : entry.result().files()) bytes += one.file().bytes();
    rows.rows.push_back({entry.step_name(), to_string(task_id{entry.task_id()}), short_time(entry.created_unix_ms()),
                         "in " + elapsed(wall_clock_ms(), entry.expires_unix_ms()),
                         entry.result().files().empty() ? "-" : byte_count(bytes), entry.key()});
  }
  context.out.print(rows);
  return 0;
}

result<int> drop_cache(const session& context, client& connection, const cache_options& told) {
  if (told.key.empty() && told.step.empty() && !told.is_all)
    return fail_usage("give a key, --step or --all", "hivectl cache drop --help");
  v1::DropCacheRequest request;
  request.set_key(told.key);
  request.set_step_name(told.step);
  request.set_all(told.is_all);
  std::uint64_t dropped = 0;
  for (bool has_more = true; has_more; has_more = !request.after_key().empty()) {
    const auto done = file_client{connection}.drop_cache(request);
    if (!done) return done.failure();
    dropped += done->dropped();
    request.set_after_key(done->next_after_key());
  }
  return print_outcome(context, {{"dropped", dropped}}, "entries dropped: " + std::to_string(dropped));
}

}  // namespace

void add_cache_commands(CLI::App& app, session& context) {
  auto* cache = app.add_subcommand("cache", "List and drop the cached results of steps.");
  cache->require_subcommand(1);
  const auto told = std::make_shared<cache_options>();

  auto* list = cache->add_subcommand("list", "List the cache entries, oldest first.");
  list->add_option("--step", told->step, "Only those of steps with this name");
  on_connected(*list, context, [&context, told](client& node) { return list_cache(context, node, told->step); });

  auto* drop = cache->add_subcommand("drop", "Drop cache entries, so that their steps run again.");
  auto* key = drop->add_option("key", told->key, "Key of one entry");
  auto* step = drop->add_option("--step", told->step, "Drop those of steps with this name")->excludes(key);
  drop->add_flag("--all", told->is_all, "Drop every entry")->excludes(key)->excludes(step);
  on_connected(*drop, context, [&context, told](client& node) { return drop_cache(context, node, *told); });
}

}  // namespace hive::hivectl
