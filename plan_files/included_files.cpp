#include "plan_files/included_files.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "base/external_inputs.hpp"
#include "core/plan_validation/fingerprint_step.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::plan_files {

included_files::included_files(const std::string& root_name, const include_reader& read, const local_file_finder& find)
    : folder_(std::filesystem::path{root_name}.parent_path().string()),
      read_(read),
      find_(find),
      open_{std::filesystem::path{root_name}.filename().string()} {}

std::string included_files::path_of(const std::string& written) const {
  return (std::filesystem::path{open_.back()}.parent_path() / written).lexically_normal().string();
}

result<v1::FileRef> included_files::find_local(const std::string& written) const {
  if (!find_) {
    return error{errc::invalid_argument,
                 "a plan that is sent as text cannot name local files, because the node does not have them: use "
                 "hivectl plan submit or hivectl plan define, or upload the file and pass it as a parameter",
                 {}};
  }
  const auto folder = std::filesystem::path{folder_} / std::filesystem::path{open_.back()}.parent_path();
  return find_((folder / written).string());
}

std::string included_files::locate(const std::string& written) const {
  const auto folder = std::filesystem::path{folder_} / std::filesystem::path{open_.back()}.parent_path();
  return find_ ? absolute_location(folder.string(), written) : written;
}

void included_files::locate_inputs(v1::TaskSpec& task) const {
  for (v1::FileInput& input : *task.mutable_input_files()) input.set_external(locate(input.external()));
}

void included_files::locate_default(v1::PlanParameter& parameter) const {
  auto value = core::has_external_values(parameter) ? read_exact_json(parameter.default_value()) : std::nullopt;
  if (!value) return;
  if (value->is_string()) *value = locate(value->get<std::string>());
  for (const v1::ParameterColumn& column : parameter.columns()) {
    if (column.external() == v1::FINGERPRINT_UNSPECIFIED) continue;
    for (auto& record : *value) {
      const auto cell = record.find(column.name());
      if (cell != record.end() && cell->is_string()) *cell = locate(cell->get<std::string>());
    }
  }
  parameter.set_default_value(json_text(*value));
}

result<const v1::PlanDocument*> included_files::load(const std::string& path, const parser& parse) {
  if (const auto known = documents_.find(path); known != documents_.end()) return &known->second;
  if (const auto first = std::find(open_.begin(), open_.end(), path); first != open_.end()) {
    std::string cycle;
    for (auto file = first; file != open_.end(); ++file) cycle += *file + " -> ";
    return error{errc::invalid_argument, "the file includes itself: " + cycle + path, {}};
  }
  if (!read_) return error{errc::invalid_argument, "files cannot be included here; write the plan in place", {}};
  const auto text = read_(path);
  if (!text) return text.failure();
  open_.push_back(path);
  v1::PlanDocument document;
  try {
    document = parse(*text, (std::filesystem::path{folder_} / path).string());
  } catch (...) {
    open_.pop_back();  // the reader may load the file again, which is no cycle
    throw;
  }
  open_.pop_back();
  bytes_ += document.ByteSizeLong();
  if (auto wrong = core::check_document_bounds(static_cast<int>(documents_.size()) + 1, bytes_)) return *wrong;
  return &(documents_[path] = std::move(document));
}

void included_files::move_into(v1::PlanDocument& head) {
  for (auto& [path, document] : documents_) {
    v1::NamedPlan& named = *head.add_sub_plans();
    named.set_name(path);
    *named.mutable_document() = std::move(document);
  }
  documents_.clear();
}

}  // namespace hive::plan_files
