#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/integration/support/node_fixture.hpp"

namespace hive::test {

/// hive-worker with a TMPDIR of its own; `before` stands before its command line.
class process_worker {
 public:
  explicit process_worker(const node& server, std::vector<std::string> more = {}, std::vector<std::string> before = {})
      : server_(server), more_(std::move(more)), before_(std::move(before)) {
    std::filesystem::create_directories(temporary());
    std::filesystem::permissions(folder_.path(), std::filesystem::perms::all);
    std::filesystem::permissions(temporary(), std::filesystem::perms::all);
  }

  /// What is left of a killed worker clears its folder, and no file system removes what somebody else removes.
  ~process_worker() {
    process_.reset();
    eventually([this] {
      std::error_code ignored;
      std::filesystem::remove_all(temporary(), ignored);
      return !std::filesystem::exists(temporary()) || std::filesystem::is_empty(temporary(), ignored);
    });
  }
  process_worker(const process_worker&) = delete;
  process_worker& operator=(const process_worker&) = delete;

  void start() {
    std::vector<std::string> arguments = before_;
    for (const std::string& word : {program_, std::string{"--name"}, std::string{"w"}}) arguments.push_back(word);
    arguments.insert(arguments.end(), more_.begin(), more_.end());
    const auto environment = server_.environment({"TMPDIR=" + temporary().string()});
    process_.emplace(std::move(arguments), folder_.path() / "log", environment);
  }

  /// Another user may not be able to reach the folder that the program was built in.
  void use_copy_of_program() {
    program_ = (folder_.path() / "hive-worker").string();
    std::filesystem::copy_file(program("hive-worker"), program_);
  }

  [[nodiscard]] std::filesystem::path temporary() const { return folder_.path() / "tmp"; }
  [[nodiscard]] std::filesystem::path folder() const { return folder_.path(); }
  process& operator*() { return *process_; }
  process* operator->() { return &*process_; }

 private:
  const node& server_;
  temporary_folder folder_;
  std::string program_ = program("hive-worker");
  std::vector<std::string> more_;
  std::vector<std::string> before_;
  std::optional<process> process_;
};

}  // namespace hive::test
