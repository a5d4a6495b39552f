#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/packed_plan.hpp"
#include "base/result.hpp"
#include "plan_files/local_file_finder.hpp"

namespace hive::plan_files {

/// Returns the text of a file that a plan names. The path is relative to the outermost file's folder, or absolute.
using include_reader = std::function<result<std::string>(const std::string& path)>;

/// As read_plan(), and also reads the files that steps name in `plan`, at any depth. Each file is read once, and
/// becomes an entry of the plan's sub_plans.
result<packed_plan> read_plan_with_includes(std::string_view text, const std::string& file_name,
                                            const include_reader& read, const local_file_finder& find = {});

/// The files that one outermost plan includes. Private to plan_files.
class included_files {
 public:
  /// `read` may be empty, and then no file can be included. If `find` is empty, no local file can be named.
  included_files(const std::string& root_name, const include_reader& read, const local_file_finder& find);

  /// The reference to an input that the file being read names as `{local: PATH}`.
  [[nodiscard]] result<v1::FileRef> find_local(const std::string& written) const;

  /// Makes the paths of external inputs absolute, from the folder of the file being read. A plan that is sent as text
  /// has no folder, so its paths stay as they are.
  void locate_inputs(v1::TaskSpec& task) const;
  void locate_default(v1::PlanParameter& parameter) const;

  /// The path from the outermost file's folder to a file that the file being read names.
  [[nodiscard]] std::string path_of(const std::string& written) const;

  using parser = std::function<v1::PlanDocument(std::string_view text, const std::string& file_name)>;
  /// The document at such a path; `parse` reads it the first time. Stays valid until move_into().
  result<const v1::PlanDocument*> load(const std::string& path, const parser& parse);

  void move_into(v1::PlanDocument& head);

 private:
  [[nodiscard]] std::string locate(const std::string& written) const;

  std::string folder_;  // of the outermost file, for messages
  const include_reader& read_;
  const local_file_finder& find_;
  std::vector<std::string> open_;  // the files being read, outermost first
  std::map<std::string, v1::PlanDocument> documents_;
  std::uint64_t bytes_ = 0;
};

}  // namespace hive::plan_files
