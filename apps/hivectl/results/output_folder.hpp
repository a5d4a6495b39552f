#pragma once

#include <string>
#include <utility>

#include "apps/hivectl/results/confined_folder.hpp"
#include "apps/hivectl/results/folder_update.hpp"
#include "client/client.hpp"

namespace hive::hivectl {

using declared_outputs = google::protobuf::RepeatedPtrField<v1::Label>;

/// Fails unless there are outputs, and each has a name that is a path of its own within a folder.
result<void> check_output_names(const declared_outputs& outputs);

/// The folder of --output-dir. No other hivectl can use it while this object lives.
class output_folder {
 public:
  /// Creates the folder if it is missing.
  static result<output_folder> open(const std::string& path);

  /// Fails if the names are unfit, or if writing these outputs would remove those of a plan with another name.
  [[nodiscard]] result<void> check(const std::string& plan_name, const declared_outputs& outputs) const;
  /// For a plan that has left steps out. Fails if the folder has earlier results of outputs other than these.
  [[nodiscard]] result<void> check_partial(const v1::TaskResult& outputs) const;
  /// Checks the plan, and puts a notice into the folder that its content is out of date.
  [[nodiscard]] result<void> announce(const v1::Plan& plan) const;
  /// Writes the outputs of the announced plan, and removes the notice if it has completed.
  [[nodiscard]] result<update_counts> write(const client& connection, const v1::Plan& plan,
                                            const v1::TaskResult& outputs) const;

 private:
  output_folder(confined_folder folder, unique_fd lock) : folder_(std::move(folder)), lock_(std::move(lock)) {}

  confined_folder folder_;
  unique_fd lock_;
};

}  // namespace hive::hivectl
