#include "plan_files/argo/findings.hpp"

#include <algorithm>

namespace hive::plan_files {
namespace {

constexpr std::size_t findings_shown_max = 50;

/// As a refusal words it, which is what everything else about the file looks like.
std::string described(const field& where, const std::string& text) {
  try {
    refuse(where, text);
  } catch (const refusal& worded) {
    return worded.failure.message;
  }
}

}  // namespace

void argo_findings::add(finding_list& list, const field& where, const std::string& text) {
  const int line = where.node.is_null() && where.key_line > 0 ? where.key_line : where.node.line();
  list.insert({line, described(where, text)});
}

void argo_findings::need_limit(const std::string& name, std::uint32_t max_running) {
  std::vector<v1::Limit>* const needed = options_.limits;
  if (needed == nullptr) return;
  if (std::any_of(needed->begin(), needed->end(), [&](const v1::Limit& one) { return one.name() == name; })) return;
  needed->emplace_back().set_name(name);
  needed->back().set_max_running(max_running);
}

void argo_findings::finish() const {
  const auto tell = [](const finding_list& list, std::vector<std::string>* to) {
    if (to == nullptr) return;
    for (const finding& one : list) to->push_back(one.text);
  };
  finding_list refused = mistakes_;
  if (!options_.is_partial) refused.insert(unsupported_.begin(), unsupported_.end());
  if (refused.empty()) {
    tell(notices_, options_.notices);
    tell(unsupported_, options_.left_out);
    return;
  }
  std::string message;
  std::size_t shown = 0;
  for (const finding& one : refused) {
    if (shown++ == findings_shown_max) {
      message += "\nand " + std::to_string(refused.size() - findings_shown_max) + " more";
      break;
    }
    message += (message.empty() ? "" : "\n") + one.text;
  }
  throw refusal{{errc::invalid_argument, message, {}}};
}

}  // namespace hive::plan_files
