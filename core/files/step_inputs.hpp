#pragma once

#include <map>
#include <span>
#include <string>
#include <utility>

#include "base/result.hpp"
#include "core/expr/scope.hpp"
#include "core/state/machine_state.hpp"

/// Turns the file values that a step names into the input files of its task.
namespace hive::core {

/// The stored file that a value refers to. An error has `field`.
result<v1::FileRef> find_file(const context& on, const expr::value& reference, const std::string& field);

/// Evaluates the sources of the input files. Adds a derived input for each file of a list.
result<void> fill_input_files(const context& on, expr::scope& names, expr::budget& cost, v1::TaskSpec& spec);

/// Refuses a file whose own name is the path of an output: the command would overwrite it, or pass it off as its
/// result.
result<void> check_derived_inputs(const v1::TaskSpec& filled);

/// The scope of a command, in which a file stands for its path. Adds each such file to the task's inputs, unless
/// fill_input_files() has already placed it under its own name.
class command_scope : public expr::scope {
 public:
  /// All arguments outlive this.
  command_scope(const context& on, expr::scope& names, v1::TaskSpec& spec);

  result<found> find(std::span<const std::string> path, expr::budget& cost) override { return names_.find(path, cost); }
  [[nodiscard]] bool checks_comparisons() const override { return names_.checks_comparisons(); }
  void note_edited(const std::string& text) override { names_.note_edited(text); }
  void note_null_text(const std::string& source) override { names_.note_null_text(source); }
  result<expr::value> with_paths(const expr::value& what, expr::budget& cost) override;

 private:
  result<expr::value> replace_files(const expr::value& what);
  result<expr::value> path_of(const expr::value& file);

  const context& on_;
  expr::scope& names_;
  v1::TaskSpec& spec_;
  std::map<std::pair<std::string, std::string>, std::string> paths_;  // by a file's tree and name
};

}  // namespace hive::core
