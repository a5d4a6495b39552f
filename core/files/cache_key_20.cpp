#include "core/files/cache_key_20.hpp"

#include <array>

#include "base/file_tree.hpp"
#include "base/markers.hpp"
#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/records/lineage_digest.hpp"
#include "core/scope/array_rows.hpp"
#include "core/tables/features.hpp"

namespace hive::core {
namespace {

constexpr std::array<std::string_view, 8> part_names{"type", "payload", "requires", "inputs",
                                                     "item", "files",   "outputs",  "cache.version"};
constexpr std::size_t part_digits = 16;
constexpr std::uint64_t needs_work_max = 1'000'000;  // 20,000 results, or 64 MB of them
constexpr std::uint64_t work_a_result = 50;

/// What a later step sees of a result. A process's result also has its duration and standard error, which do not count.
void add_output(std::string& to, const table_reader& tables, std::uint64_t id, expr::budget& cost) {
  const auto left = views::read_record<v1::TaskResult>(tables, table::task_result, key{}.u64(id));
  if (!cost.spend(work_a_result) || !left || !cost.spend_bytes(left->payload().size())) return add_sized(to, {});
  if (left->content_type() == "application/vnd.hive.process-result+json") {
    if (const auto outcome = expr::read_json(left->payload(), cost)) {
      expr::list seen;
      for (const char* name : {"exit_code", "signal", "stdout", "stdout_base64", "stdout_truncated"})
        seen.push_back(outcome->member(name));
      return add_sized(to, sha256_hex(expr::write_json(expr::value{std::move(seen)})));
    }
  }
  add_sized(to, sha256_hex(left->payload()));
}

void add_items(std::string& to, const table_reader& tables, std::uint64_t array, expr::budget& cost) {
  const v1::Array row = read_array(tables, array);
  item_reader items{tables, array, row};
  add_sized(to, std::to_string(row.count()));
  for (std::uint32_t index = 0; index < row.next() && cost.work_left != 0; ++index) {
    add_sized(to, sha256_hex(expr::write_json(items.at(index))));
    add_output(to, tables, array + index, cost);
  }
}

/// The step whose output, results or files are the items of the array `step_task`; empty if there is none. A part of an
/// output, as in `steps.scan.json.names`, does not count, because the items may read the rest.
std::string source_of_items(const table_reader& tables, std::uint64_t step_task) {
  const auto spec = views::read_spec_without_payload(tables, step_task);
  if (!spec || !spec->fan_out().items().starts_with(R"("${{)")) return {};
  const auto references = expr::check_json_template(spec->fan_out().items());
  if (!references || references->size() != 1) return {};
  const std::vector<std::string>& path = references->front();
  if (path.size() < 3 || path[0] != "steps") return {};
  const bool is_whole = path.size() == 3 && (path[2] == "json" || path[2] == "output" || path[2] == "results");
  if (!is_whole && path[2] != "files") return {};
  // A marker gives every item that step's whole result, and is not filled in before the key is computed.
  const auto whole =
      has_feature(tables, feature::marked_item_source) ? views::read_spec(tables, step_task) : std::nullopt;
  return whole && has_marker_of(*whole, path[1]) ? std::string{} : path[1];
}

}  // namespace

std::string level_20_hash_of_needs(const table_reader& tables, task_id id, const v1::TaskStatus& status) {
  const auto step = views::read_step(tables, status.plan_id(), status.step_index());
  if (!step || step->needs().empty()) return {};
  const std::uint64_t own = views::is_item(status) ? read_array(tables, status.array_id()).task_id() : id.value;
  const std::uint64_t first_step = own - status.step_index();
  expr::budget cost;
  cost.work_left = needs_work_max;
  // An item's own value stands for the step that listed it. Otherwise one changed item would make all of them run.
  const std::string source = views::is_item(status) ? source_of_items(tables, own) : std::string{};
  std::string text;
  for (const std::uint32_t need : step->needs()) {
    const auto needed = source.empty() ? std::nullopt : views::read_step(tables, status.plan_id(), need);
    if (needed && needed->name() == source) continue;
    const auto ended = views::read_status(tables, first_step + need);
    if (ended && ended->is_array() && ended->array_id() != 0) {
      add_items(text, tables, ended->array_id(), cost);
    } else {
      add_output(text, tables, first_step + need, cost);
    }
    // Too much to read in one command: the step gets a key that no other has.
    if (cost.work_left == 0) return to_string(task_id{own}) + "," + std::to_string(status.updated_unix_ms());
  }
  return sha256_hex(text);
}

v1::CacheStatus level_20_cache_key_of(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                      const v1::TaskSpec& filled, std::string_view needs_hash) {
  std::array<std::string, part_names.size()> parts;
  auto& [type, payload, capabilities, inputs, item, files, outputs, version] = parts;
  type = filled.type();
  add_sized(payload, filled.content_type());
  payload += filled.payload();
  for (const std::string& name : filled.required_capabilities()) add_sized(capabilities, name);
  inputs = needs_hash;
  if (views::is_item(status)) {
    const v1::Array row = read_array(tables, status.array_id());
    const expr::value value =
        item_reader{tables, status.array_id(), row}.at(static_cast<std::uint32_t>(id.value - status.array_id()));
    item = expr::write_json(value, expr::whole_double::stored);
  }
  for (const v1::FileInput& input : filled.input_files()) {
    add_sized(files, input.path());
    add_sized(files, input.file().tree());
  }
  for (const v1::OutputSpec& output : filled.outputs()) {
    add_sized(outputs, output.name());
    add_sized(outputs, output.path());
    outputs += output.is_optional() ? '?' : '!';
  }
  version = filled.cache().version();
  v1::CacheStatus made;
  std::string hashes;
  for (const std::string& part : parts) {
    const std::string hash = sha256_hex(part);
    hashes += hash;
    made.mutable_key_parts()->append(hash, 0, part_digits);
  }
  made.set_key(sha256_hex(hashes));
  return made;
}

std::vector<std::string> level_20_differing_parts(std::string_view key_parts, std::string_view other) {
  std::vector<std::string> names;
  for (std::size_t i = 0; i < part_names.size() && key_parts.size() == other.size(); ++i) {
    if (key_parts.substr(i * part_digits, part_digits) != other.substr(i * part_digits, part_digits))
      names.emplace_back(part_names[i]);
  }
  return names;
}

}  // namespace hive::core
