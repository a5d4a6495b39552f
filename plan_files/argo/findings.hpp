#pragma once

#include <set>
#include <string>
#include <vector>

#include "plan_files/argo.hpp"
#include "plan_files/yaml/yaml_reader.hpp"

namespace hive::plan_files {

/// Thrown where a text of the workflow says what a plan cannot, and caught where the text stands in the file.
struct argo_unsupported {
  std::string why;
};

/// Collects what is wrong with a workflow, and what of it a plan cannot say, so that a person sees all of it at once.
class argo_findings {
 public:
  explicit argo_findings(const argo_options& options) : options_(options) {}

  [[nodiscard]] bool is_partial() const { return options_.is_partial; }

  /// A part that a plan cannot say.
  void leave_out(const field& where, const std::string& why) { add(unsupported_, where, why); }
  /// A mistake in the file: refused also when parts may be left out.
  void add_mistake(const refusal& found) { mistakes_.insert({0, found.failure.message}); }
  void add_mistake(const field& where, const std::string& why) { add(mistakes_, where, why); }
  /// Said otherwise than in Argo.
  void add_notice(const field& where, const std::string& what) { add(notices_, where, what); }

  /// The plan asks for this limit.
  void need_limit(const std::string& name, std::uint32_t max_running);

  /// Reports to the options, and throws a refusal if the file cannot be read.
  void finish() const;

 private:
  struct finding {
    int line = 0;
    std::string text;
    friend auto operator<=>(const finding&, const finding&) = default;
  };
  using finding_list = std::set<finding>;  // in the order of lines; a template that is used twice is told once

  static void add(finding_list& list, const field& where, const std::string& text);

  const argo_options& options_;
  finding_list unsupported_;
  finding_list mistakes_;
  finding_list notices_;
};

}  // namespace hive::plan_files
