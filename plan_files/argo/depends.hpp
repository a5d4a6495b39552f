#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace hive::plan_files {

/// After which ends of other tasks a task of a DAG runs: what `depends` and `dependencies` say.
class argo_depends {
 public:
  /// partly_failed: a loop with items that failed and items that succeeded.
  enum class outcome { succeeded, failed, partly_failed, skipped, omitted };

  /// Nothing: at once.
  argo_depends() = default;
  /// "A && (B.Succeeded || B.Failed)". Throws argo_unsupported for what is no such expression.
  explicit argo_depends(std::string_view text);
  /// All of them, as `dependencies` says it.
  explicit argo_depends(const std::vector<std::string>& names);

  /// The tasks that it names, each once, in its order.
  [[nodiscard]] const std::vector<std::string>& names() const { return names_; }

  /// If it says no more than that all tasks succeed, or are skipped.
  [[nodiscard]] bool is_plain() const;
  /// Whether a plain one wants a task to succeed that it names, and not to be skipped.
  [[nodiscard]] bool wants_success() const;

  /// Whether the task runs when those that it names have ended so.
  [[nodiscard]] bool holds(const std::function<outcome(const std::string& name)>& end_of) const;

  /// As a condition; `say` answers the one for a task and one of its results ("Succeeded"; "": none was named).
  [[nodiscard]] std::string condition(
      const std::function<std::string(const std::string& name, const std::string& result)>& say) const;

 private:
  struct node {
    enum class kind { all, any, none, task };
    kind type = kind::all;
    std::string name;
    std::string result;
    std::vector<node> parts;
  };
  class parser;

  void collect_names(const node& from);
  [[nodiscard]] static std::string condition_of(
      const node& from, const std::function<std::string(const std::string&, const std::string&)>& say);
  [[nodiscard]] static bool holds(const node& from, const std::function<outcome(const std::string&)>& end_of);

  node root_;
  std::vector<std::string> names_;
};

}  // namespace hive::plan_files
