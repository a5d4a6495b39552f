#include "core/files/cache_key.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/cache_variables.hpp"
#include "base/file_tree.hpp"
#include "base/hex_text.hpp"
#include "base/item_only.hpp"
#include "base/markers.hpp"
#include "base/text.hpp"
#include "core/expr/json.hpp"
#include "core/plan_validation/result_readers.hpp"
#include "core/records/limit_table.hpp"
#include "core/records/lineage_digest.hpp"
#include "core/scope/array_rows.hpp"
#include "core/scope/carried_inputs.hpp"
#include "core/scope/earlier_items.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/scope/needed_runs.hpp"
#include "core/scope/step_references.hpp"
#include "core/state/plan_record.hpp"

namespace hive::core {
namespace {

/// The text that is hashed for each part of a key.
struct key_texts {
  std::string type, payload, capabilities, worker_labels, inputs, item, files, outputs, on_exit, version, source;
  std::string item_index, item_count, step, schedule, fire_time;
  std::string queue, rules, needed_runs, external;
};

struct named_key_text {
  std::string_view name;  // as `explain` prints it
  std::string key_texts::*text;
};

constexpr std::array<named_key_text, 20> key_parts_table{{
    {"type", &key_texts::type},
    {"payload", &key_texts::payload},
    {"requires", &key_texts::capabilities},
    {"worker_labels", &key_texts::worker_labels},
    {"inputs", &key_texts::inputs},
    {"item", &key_texts::item},
    {"files", &key_texts::files},
    {"outputs", &key_texts::outputs},
    {"on_exit", &key_texts::on_exit},
    {"cache.version", &key_texts::version},
    {"the function's source", &key_texts::source},
    {cache_variable::item_index, &key_texts::item_index},
    {cache_variable::item_count, &key_texts::item_count},
    {cache_variable::step, &key_texts::step},
    {cache_variable::schedule, &key_texts::schedule},
    {cache_variable::fire_time, &key_texts::fire_time},
    {"queue", &key_texts::queue},
    {"edition", &key_texts::rules},  // a miss stores this name
    {needed_runs_part, &key_texts::needed_runs},
    {"external inputs", &key_texts::external},
}};

// CacheStatus.key_parts has a short hash of each part, or nothing for an empty one, and then this separator.
constexpr char part_end = '.';
constexpr std::size_t short_hash_bytes = 4;

std::string_view take_key_part(std::string_view& parts) {
  const std::string_view first = parts.substr(0, parts.find(part_end));
  parts.remove_prefix(std::min(parts.size(), first.size() + 1));
  return first;
}

/// A cached step gets only what its key covers. An uncached step gets everything.
bool gets_inputs(const v1::TaskSpec& spec) { return !spec.has_cache() || may_read_results(spec); }

bool is_result_record(const expr::map& fields) {
  constexpr std::array names{"attempt", "exit_code", "item", "json", "output", "state"};
  return std::all_of(names.begin(), names.end(), [&](const char* name) { return fields.contains(name); });
}

// NOLINTNEXTLINE(misc-no-recursion): the depth of a value is bounded
expr::value stable_item(const expr::value& item, std::uint32_t result_depth, bool drops_prefix) {
  if (!item.is_map() || (result_depth == 0 && !drops_prefix)) return item;
  expr::map fields = item.as_map();
  if (result_depth != 0) {
    if (!is_result_record(fields)) return item;
    fields.erase("attempt");
    fields["item"] = stable_item(item.member("item"), result_depth - 1, drops_prefix);
    return expr::value{std::move(fields)};
  }
  if (!fields.contains("$file") || !item.member("path").is_string()) return item;
  const std::string path = fields["path"].as_string();
  const std::size_t digits = path.find_first_not_of("0123456789");
  // The slash stays, so that the rest cannot be mistaken for a whole path.
  if (digits != std::string::npos && path[digits] == '/') fields["path"] = path.substr(digits);
  return expr::value{std::move(fields)};
}

void add_spec_texts(const v1::TaskSpec& spec, key_texts& to) {
  to.type = spec.type();
  add_sized(to.payload, spec.content_type());
  add_sized(to.payload, spec.payload());
  for (const std::string& name : spec.required_capabilities()) add_sized(to.capabilities, name);
  for (const v1::Label& label : spec.worker_selector()) {
    add_sized(to.worker_labels, label.key());
    add_sized(to.worker_labels, label.value());
  }
  for (const v1::FileInput& input : spec.input_files()) {
    add_sized(to.files, input.path());
    add_sized(to.files, input.file().tree() + input.external());
  }
  for (const v1::OutputSpec& output : spec.outputs()) {
    add_sized(to.outputs, output.name());
    add_sized(to.outputs, output.path());
    to.outputs += output.is_optional() ? '?' : '!';
    to.outputs += output.is_glob() ? '*' : '=';
  }
  to.version = spec.cache().version();
  to.source = without_lister_prefix(spec.cache().source_hash());
  if (reads_variable(spec, cache_variable::schedule)) add_sized(to.schedule, spec.made_for().schedule());
  if (reads_variable(spec, cache_variable::fire_time)) add_sized(to.fire_time, spec.made_for().fire_time());
}

/// Equal payloads differ if one has a marker where a template has put the same text into the other.
void add_marker_places(const table_reader& tables, const v1::TaskStatus& status, const v1::TaskSpec& filled,
                       const v1::PlanStep& step, key_texts& to) {
  if (!step.has_templates() || !may_have_markers(filled)) return;
  const auto shared = is_item(status) ? views::read_shared_spec(tables, status.array_id()) : std::nullopt;
  v1::TaskAssignment listed;
  *listed.mutable_spec() = filled;
  list_markers(shared ? shared->payload() : step.made_from().payload(), listed);
  if (!listed.has_marker_lookalikes()) return;
  to.payload += "markers";
  for (const std::uint32_t offset : listed.marker_offsets()) add_sized(to.payload, std::to_string(offset));
}

void add_needs_texts(std::string_view name, std::string_view digest, key_texts& to) {
  if (!digest.empty()) to.inputs.append(name).append(values_half(digest));
  if (!files_half(digest).empty()) to.files.append(name).append(files_half(digest));
}

void add_item_texts(const table_reader& tables, task_id id, const v1::TaskStatus& status, const v1::TaskSpec& filled,
                    key_texts& to) {
  const v1::Array row = read_array(tables, status.array_id());
  const v1::TaskStatus head = views::read_status(tables, row.task_id()).value_or(v1::TaskStatus{});
  const auto index = static_cast<std::uint32_t>(id.value - status.array_id());
  // A function is handed its item, and nothing shows whether it looks at the path.
  const bool reads_item = filled.type() != "process" || reads_variable(filled, cache_variable::item) ||
                          mentions_name(filled.payload(), "hive_item");
  const expr::value item = item_reader{tables, status.array_id(), row}.at(index);
  // The columns that a command takes through templates are in its payload and files. If it takes none, only HIVE_ITEM
  // can tell the items apart.
  const bool may_withhold = filled.has_cache() && item.is_map() && !reads_item;
  const bool is_withheld =
      may_withhold && inserts_item(views::read_shared_spec(tables, status.array_id()).value_or(filled));
  if (!is_withheld) to.item = item_for_key(item, head.lineage(), /*keeps_prefix=*/reads_item || may_withhold);
  if (reads_variable(filled, cache_variable::item_index)) to.item_index = std::to_string(index);
  if (reads_variable(filled, cache_variable::item_count)) to.item_count = std::to_string(row.count());
  if (!gets_inputs(filled)) return;
  add_needs_texts("needs", head.lineage().item_needs(), to);
  if (!row.items_of().empty())
    add_needs_texts("earlier", digest_of_earlier_items(tables, id, status, /*is_side_effects_only=*/false), to);
}

/// Lists the variables that the step would have, but that have no text in its key.
void withhold_variables(const v1::TaskStatus& status, const v1::TaskSpec& filled, const key_texts& texts,
                        v1::CacheStatus& to) {
  const auto withhold_if = [&to](bool is_uncovered, std::string_view name) {
    if (is_uncovered) to.add_withheld_variables(std::string{name});
  };
  withhold_if(is_item(status) && texts.item.empty(), cache_variable::item);
  withhold_if(is_item(status) && texts.item_index.empty(), cache_variable::item_index);
  withhold_if(is_item(status) && texts.item_count.empty(), cache_variable::item_count);
  withhold_if(texts.step.empty(), cache_variable::step);
  withhold_if(filled.has_made_for() && texts.schedule.empty(), cache_variable::schedule);
  withhold_if(filled.has_made_for() && texts.fire_time.empty(), cache_variable::fire_time);
  withhold_if(!gets_inputs(filled), cache_variable::inputs_dir);
  withhold_if(!gets_inputs(filled), cache_variable::inputs_index);
}

/// Empty parts at the end are left out, so that a new part changes no old key.
v1::CacheStatus hash_key_texts(const key_texts& texts) {
  std::size_t count = key_parts_table.size();
  while (count > 0 && (texts.*key_parts_table.at(count - 1).text).empty()) --count;
  v1::CacheStatus made;
  std::string hashes;
  for (std::size_t i = 0; i < count; ++i) {
    const std::string& text = texts.*key_parts_table.at(i).text;
    const std::string hash = text.empty() ? text : sha256_bytes(text);
    add_sized(hashes, hash);
    made.mutable_key_parts()->append(to_hex(std::string_view{hash}.substr(0, short_hash_bytes))).push_back(part_end);
  }
  made.set_key(sha256_hex(hashes));
  return made;
}

}  // namespace

bool mentions_name(std::string_view text, std::string_view name) {
  constexpr std::string_view name_letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";
  for (std::size_t at = text.find(name); at != std::string_view::npos; at = text.find(name, at + 1)) {
    const std::size_t end = at + name.size();
    if (end == text.size() || name_letters.find(text[end]) == std::string_view::npos) return true;
  }
  return false;
}

bool reads_variable(const v1::TaskSpec& spec, std::string_view name) {
  const auto& listed = spec.cache().vary();
  return std::find(listed.begin(), listed.end(), name) != listed.end() || mentions_name(spec.payload(), name);
}

std::string item_for_key(const expr::value& item, const v1::Lineage& array, bool keeps_prefix) {
  const expr::value stable = stable_item(item, array.result_depth(), array.has_position_prefix() && !keeps_prefix);
  std::string text;
  add_sized(text, expr::write_json(stable, expr::whole_double::stored));
  return text.append(item.spelling());
}

std::string digest_of_earlier_items(const table_reader& tables, task_id id, const v1::TaskStatus& item,
                                    bool is_side_effects_only) {
  const v1::Array row = read_array(tables, item.array_id());
  lineage_digest digest;
  for (const std::string& name : row.items_of()) {
    const auto earlier = read_earlier_task(tables, id, item, name);
    if (!earlier) continue;
    const v1::Lineage& left = earlier->status.lineage();
    if (!is_side_effects_only) {
      digest.add_digest(name, left.outcome());
    } else if (!left.has_outputs()) {
      digest.add_digest(name, work_done_by(left));
    }
  }
  return digest.finish();
}

const std::string& work_done_by(const v1::Lineage& task) { return task.work().empty() ? task.outcome() : task.work(); }

std::string side_effects_of(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  if (!is_item(status)) return status.lineage().side_effects();
  lineage_digest digest;
  if (const auto head = views::read_status(tables, read_array(tables, status.array_id()).task_id()))
    digest.add_digest("needs", head->lineage().side_effects());
  digest.add_digest("earlier", digest_of_earlier_items(tables, id, status, /*is_side_effects_only=*/true));
  return digest.finish();
}

v1::CacheStatus cache_key_of(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                             const v1::TaskSpec& filled, const v1::PlanStep& step) {
  key_texts texts;
  add_spec_texts(filled, texts);
  add_marker_places(tables, status, filled, step, texts);
  if (reads_variable(filled, cache_variable::step)) texts.step = step.name();
  texts.rules = "guarded";  // the entries of old plans may hold results that today's rules would have refused
  texts.queue = filled.queue().empty() ? std::string{default_queue} : filled.queue();
  // A hit does not pass through the exit rules, so it must come from a step with the same ones.
  for (const v1::ExitRule& rule : step.on_exit()) add_sized(texts.on_exit, rule.SerializeAsString());
  if (is_item(status)) add_item_texts(tables, id, status, filled, texts);
  if (!gets_inputs(filled)) {
    add_needs_texts("side effects", side_effects_of(tables, id, status), texts);
  } else if (!is_item(status)) {
    add_needs_texts("needs", status.lineage().needs(), texts);
  }
  input_list external;
  if (status.lineage().has_inputs()) {
    external = inputs_of_task(tables, filled, texts.item);
    texts.external = combine_inputs(
        {fingerprint_text(external, id.value), received_inputs(tables, id, status, gets_inputs(filled))});
  }
  if (filled.has_cache()) texts.needed_runs = needed_runs_of(tables, id, status);
  v1::CacheStatus made = hash_key_texts(texts);
  if (filled.has_cache()) withhold_variables(status, filled, texts, made);
  const auto unverified = std::ranges::find(external, no_fingerprint, &external_input::fingerprint);
  if (unverified != external.end()) made.set_unverified_input(unverified->location);
  return made;
}

std::vector<std::string> differing_parts(std::string_view key_parts, std::string_view other) {
  if (!key_parts.ends_with(part_end) || !other.ends_with(part_end)) return {};
  std::vector<std::string> names;
  for (const named_key_text& part : key_parts_table) {
    if (take_key_part(key_parts) != take_key_part(other)) names.emplace_back(part.name);
  }
  return names;
}

}  // namespace hive::core
