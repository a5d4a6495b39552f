#pragma once

#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <string>

#include <catch2/catch.hpp>

namespace hive::test {

/// Runs a shell in an empty temporary folder, with a PATH that holds nothing but that shell, as `sh`.
class shell_sandbox {
 public:
  explicit shell_sandbox(const std::string& shell) {
    std::string pattern = (std::filesystem::temp_directory_path() / "hive-shell-XXXXXX").string();
    REQUIRE(::mkdtemp(pattern.data()) != nullptr);
    root_ = pattern;
    std::filesystem::create_directory(root_ / "bin");
    std::filesystem::create_directory(root_ / "work");
    REQUIRE(std::filesystem::exists("/bin/" + shell));
    std::filesystem::create_symlink("/bin/" + shell, root_ / "bin/sh");
    program_ = "/bin/" + shell;
  }
  shell_sandbox(const shell_sandbox&) = delete;
  shell_sandbox& operator=(const shell_sandbox&) = delete;
  ~shell_sandbox() {
    std::error_code ignored;
    std::filesystem::remove_all(root_, ignored);
  }

  /// Standard output and standard error together.
  [[nodiscard]] std::string run(const std::string& script) const {
    const std::string path = "PATH=" + (root_ / "bin").string();
    const std::string folder = (root_ / "work").string();
    const std::array<const char*, 2> environment{path.c_str(), nullptr};
    std::array<int, 2> ends{};
    REQUIRE(::pipe(ends.data()) == 0);
    const pid_t child = ::fork();
    if (child == 0) {
      ::dup2(ends[1], STDOUT_FILENO);
      ::dup2(ends[1], STDERR_FILENO);
      ::close(STDIN_FILENO);
      if (::chdir(folder.c_str()) == 0)
        ::execle(program_.c_str(), program_.c_str(), "-c", script.c_str(), nullptr, environment.data());
      ::_exit(1);
    }
    ::close(ends[1]);
    std::string output;
    std::array<char, 4096> buffer{};
    for (ssize_t count = 0; (count = ::read(ends[0], buffer.data(), buffer.size())) > 0;)
      output.append(buffer.data(), static_cast<std::size_t>(count));
    ::close(ends[0]);
    ::waitpid(child, nullptr, 0);
    return output;
  }

  [[nodiscard]] bool is_untouched() const { return std::filesystem::is_empty(root_ / "work"); }

 private:
  std::filesystem::path root_;
  std::string program_;
};

}  // namespace hive::test
