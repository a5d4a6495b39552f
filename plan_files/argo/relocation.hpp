#pragma once

#include <map>
#include <string>
#include <utility>

#include "plan_files/yaml/yaml_json.hpp"

namespace hive::plan_files {

/// A container has a file system of its own, and a step has only a folder. This moves the files that a template
/// declares into that folder, by rewriting their paths in the command: /tmp/out.txt becomes ./out.txt.
class argo_relocation {
 public:
  /// `payload`: of a process.
  explicit argo_relocation(json payload) : payload_(std::move(payload)) {}

  /// Moves a file or folder, and returns its name in the step's folder. Throws argo_unsupported if the command would
  /// not find it there, or has to find an output folder that it does not create.
  std::string move(std::string path, bool is_output);

  /// The payload with the new paths.
  [[nodiscard]] json payload() const;

 private:
  void check(const std::string& path, bool is_output, const std::string& name) const;

  json payload_;
  std::map<std::string, std::string> names_;  // by path in the container
};

}  // namespace hive::plan_files
