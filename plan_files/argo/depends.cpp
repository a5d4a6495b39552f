#include "plan_files/argo/depends.hpp"

#include <algorithm>
#include <array>
#include <cctype>

#include "plan_files/argo/findings.hpp"
#include "plan_files/argo/text.hpp"

namespace hive::plan_files {
namespace {

constexpr int depends_depth_max = 50;

constexpr std::array<std::string_view, 8> results{"Succeeded", "Failed",   "Errored",      "Skipped",
                                                  "Omitted",   "Daemoned", "AnySucceeded", "AllFailed"};

}  // namespace

/// Recursive descent; `||` binds less than `&&`.
class argo_depends::parser {
 public:
  explicit parser(std::string_view text) : rest_(text) {}

  node read() {
    node made = read_any(0);
    skip_space();
    if (!rest_.empty()) refuse_here();
    return made;
  }

 private:
  [[noreturn]] void refuse_here() const {
    throw argo_unsupported{"must be task names such as A or A.Failed, combined with && || ! ( ); cannot parse '" +
                           std::string{rest_.substr(0, 40)} + "'"};
  }

  void skip_space() { rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\r\n"), rest_.size())); }

  bool take(std::string_view symbol) {
    skip_space();
    if (!rest_.starts_with(symbol)) return false;
    rest_.remove_prefix(symbol.size());
    return true;
  }

  node read_any(int depth) {
    if (depth > depends_depth_max) throw argo_unsupported{"is nested too deeply"};
    node made{node::kind::any, {}, {}, {read_all(depth)}};
    while (take("||")) made.parts.push_back(read_all(depth));
    return made.parts.size() == 1 ? node{made.parts[0]} : made;
  }

  node read_all(int depth) {
    node made{node::kind::all, {}, {}, {read_one(depth)}};
    while (take("&&")) made.parts.push_back(read_one(depth));
    return made.parts.size() == 1 ? node{made.parts[0]} : made;
  }

  node read_one(int depth) {
    if (depth > depends_depth_max) throw argo_unsupported{"is nested too deeply"};
    if (take("!")) return {node::kind::none, {}, {}, {read_one(depth + 1)}};
    if (take("(")) {
      node made = read_any(depth + 1);
      if (!take(")")) refuse_here();
      return made;
    }
    node made{node::kind::task, take_word(), {}, {}};
    if (made.name.empty()) refuse_here();
    if (rest_.starts_with('.')) {
      rest_.remove_prefix(1);
      made.result = take_word();
      if (std::find(results.begin(), results.end(), made.result) == results.end()) {
        throw argo_unsupported{"'" + made.result +
                               "' is not a task result; the results are Succeeded, Failed, Errored, Skipped, " +
                               "Omitted, Daemoned, AnySucceeded and AllFailed"};
      }
    }
    return made;
  }

  std::string take_word() {
    const auto end = std::find_if_not(rest_.begin(), rest_.end(), [](unsigned char letter) {
      return std::isalnum(letter) != 0 || letter == '-' || letter == '_';
    });
    std::string word{rest_.begin(), end};
    rest_.remove_prefix(word.size());
    return word;
  }

  std::string_view rest_;
};

argo_depends::argo_depends(std::string_view text) : root_(parser{text}.read()) { collect_names(root_); }

argo_depends::argo_depends(const std::vector<std::string>& names) {
  for (const std::string& name : names) root_.parts.push_back({node::kind::task, name, {}, {}});
  collect_names(root_);
}

void argo_depends::collect_names(const node& from) {
  if (from.type == node::kind::task && std::find(names_.begin(), names_.end(), from.name) == names_.end()) {
    names_.push_back(from.name);
  }
  for (const node& part : from.parts) collect_names(part);
}

bool argo_depends::is_plain() const {
  const auto is_success = [](const node& one) {
    return one.type == node::kind::task && (one.result.empty() || one.result == "Succeeded");
  };
  if (root_.type != node::kind::all) return is_success(root_);
  return std::all_of(root_.parts.begin(), root_.parts.end(), is_success);
}

bool argo_depends::wants_success() const {
  return !root_.result.empty() ||
         std::any_of(root_.parts.begin(), root_.parts.end(), [](const node& one) { return !one.result.empty(); });
}

bool argo_depends::holds(const node& from, const std::function<outcome(const std::string&)>& end_of) {
  const auto is_true = [&](const node& part) { return holds(part, end_of); };
  if (from.type == node::kind::all) return std::all_of(from.parts.begin(), from.parts.end(), is_true);
  if (from.type == node::kind::any) return std::any_of(from.parts.begin(), from.parts.end(), is_true);
  if (from.type == node::kind::none) return !is_true(from.parts[0]);
  const outcome end = end_of(from.name);
  if (from.result.empty()) return end == outcome::succeeded || end == outcome::skipped;
  if (from.result == "Succeeded") return end == outcome::succeeded;
  if (from.result == "AnySucceeded") return end == outcome::succeeded || end == outcome::partly_failed;
  if (from.result == "AllFailed") return end == outcome::failed;
  if (from.result == "Skipped") return end == outcome::skipped;
  if (from.result == "Omitted") return end == outcome::omitted;
  return from.result != "Daemoned" && (end == outcome::failed || end == outcome::partly_failed);
}

bool argo_depends::holds(const std::function<outcome(const std::string& name)>& end_of) const {
  return holds(root_, end_of);
}

std::string argo_depends::condition_of(const node& from,
                                       const std::function<std::string(const std::string&, const std::string&)>& say) {
  if (from.type == node::kind::task) return say(from.name, from.result);
  if (from.type == node::kind::none) return negated(condition_of(from.parts[0], say));
  std::string made;
  for (std::size_t i = 0; i < from.parts.size(); ++i) {
    const std::string part = condition_of(from.parts[i], say);
    if (i == 0) {
      made = part;
    } else {
      made = from.type == node::kind::all ? both_hold(made, part) : one_holds(made, part);
    }
  }
  return made;
}

std::string argo_depends::condition(
    const std::function<std::string(const std::string& name, const std::string& result)>& say) const {
  return condition_of(root_, say);
}

}  // namespace hive::plan_files
