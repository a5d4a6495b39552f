#include "apps/hivectl/apply/wanted_state.hpp"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "apps/hivectl/apply/settings_reader.hpp"
#include "apps/hivectl/arguments/plan_source.hpp"
#include "apps/hivectl/definitions/definition_arguments.hpp"
#include "base/nearest_name.hpp"
#include "base/text.hpp"
#include "core/plan_validation/definition_check.hpp"
#include "plan_files/file_text.hpp"
#include "plan_files/yaml/json_escapes.hpp"

namespace hive::hivectl {
namespace {

constexpr std::size_t applied_files_max = 20'000;

/// In the order of their paths. A file that cannot be seen is an error: --prune would delete what it holds.
result<std::vector<std::string>> find_applied_files(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code problem;
  if (!fs::is_directory(path, problem)) return std::vector{path};
  std::vector<std::string> files;
  fs::recursive_directory_iterator entry{path, fs::directory_options::follow_directory_symlink, problem};
  for (; !problem && entry != fs::recursive_directory_iterator{}; entry.increment(problem)) {
    const std::string name = entry->path().filename().string();
    if (name.starts_with('.') || name.starts_with('_')) {
      entry.disable_recursion_pending();
      continue;
    }
    const std::string extension = to_lower(entry->path().extension().string());
    if (extension != ".yaml" && extension != ".yml" && extension != ".json") continue;
    std::error_code unknown;
    if (entry->is_directory(unknown)) continue;
    if (!entry->is_regular_file(unknown))
      return error{errc::invalid_argument, entry->path().string() + ": is not a regular file", {}};
    if (files.size() == applied_files_max)
      return error{
          errc::invalid_argument, path + ": has more than " + std::to_string(applied_files_max) + " files", {}};
    files.push_back(entry->path().string());
  }
  if (problem) return error{errc::invalid_argument, path + ": cannot be read: " + problem.message(), {}};
  std::sort(files.begin(), files.end());
  return files;
}

template <class Settings>
void add_wanted(wanted_kind<Settings>& kind, const std::string& name, wanted<Settings> one) {
  if (!kind) kind.emplace();
  if (const auto first = kind->find(name); first != kind->end()) {
    throw plan_files::refusal{
        {errc::invalid_argument, one.place + ": '" + name + "' is already set in " + first->second.place, {}}};
  }
  kind->emplace(name, std::move(one));
}

template <class Settings>
void read_section(const plan_files::map_reader& map, const char* key, wanted_kind<Settings>& kind,
                  Settings (*read_entry)(const std::string&, const plan_files::field&)) {
  if (map.find(key) && !kind) kind.emplace();
  const auto section = map.find_filled(key);
  if (!section) return;
  for (const auto& [name, entry] : plan_files::read_entries(*section)) {
    add_wanted(kind, name,
               {read_entry(name, entry), std::string{entry.file_name} + ":" + std::to_string(entry.key_line)});
  }
}

result<void> read_applied_plan(const std::string& file, local_files& inputs, wanted_state& state) {
  const auto source = read_plan_source(file, {}, inputs);
  if (!source) return source.failure();
  v1::DefinePlanRequest request = make_define_request(source->plan, file);
  if (const auto fits = core::check_definition_document(request.document(), request.source()); !fits)
    return error{fits.failure().code, file + ": " + fits.failure().message, fits.failure().field};
  add_wanted(state.definitions, source->plan.head().name(),
             {std::move(request), file, source->plan.warnings(), source->plan.advice()});
  return {};
}

/// Throws refusal. With `foreign`, a file that has no known key is listed there instead: a plan may name it as an
/// input.
result<void> read_applied_file(const std::string& file, local_files& inputs, std::vector<std::string>* foreign,
                               wanted_state& state) {
  using plan_files::yaml_node;
  const auto text = plan_files::read_file_text(file);
  if (!text) return text.failure();
  const auto converted = plan_files::json_as_yaml(*text);
  if (plan_files::has_no_values(converted ? *converted : *text, file)) return {};
  const plan_files::tree_visitor visitor{[](const yaml_node&, const yaml_node&) {},
                                         [](std::size_t, const yaml_node&) {}};
  const yaml_node root = plan_files::read_tree(converted ? *converted : *text, file, visitor);
  const auto& entries = root.entries();
  if (std::any_of(entries.begin(), entries.end(), [](const auto& entry) { return entry.first.text() == "steps"; }))
    return read_applied_plan(file, inputs, state);
  const std::vector<std::string> keys{"steps", "schedules", "queues", "limits", "webhooks"};
  const auto is_known = [&](const auto& entry) { return !nearest_name(entry.first.text(), keys).empty(); };
  if (foreign != nullptr && std::ranges::none_of(entries, is_known)) {
    foreign->push_back(file);
    return {};
  }
  const plan_files::map_reader map{{file, {}, root}, keys, "x-"};
  read_section(map, "schedules", state.schedules, read_schedule_entry);
  read_section(map, "queues", state.queues, read_queue_entry);
  read_section(map, "limits", state.limits, read_limit_entry);
  read_section(map, "webhooks", state.webhooks, read_webhook_entry);
  return {};
}

}  // namespace

result<wanted_state> read_wanted_state(const std::string& path, local_files& inputs, bool allows_empty_folder) {
  if (path == "-") return error{errc::invalid_argument, "must be a folder or a file, not standard input", "--file"};
  const auto files = find_applied_files(path);
  if (!files) return files.failure();
  if (files->empty() && !allows_empty_folder)
    return error{errc::invalid_argument, path + ": has no .yaml, .yml or .json files", {}};
  wanted_state state;
  try {
    std::vector<std::string> foreign;
    for (const std::string& file : *files) {
      if (const auto read = read_applied_file(file, inputs, &foreign, state); !read) return read.failure();
    }
    for (const std::string& file : foreign) {
      if (inputs.covers(file)) continue;
      if (const auto read = read_applied_file(file, inputs, nullptr, state); !read) return read.failure();
    }
  } catch (const plan_files::refusal& refused) {
    return refused.failure;
  }
  return state;
}

}  // namespace hive::hivectl
