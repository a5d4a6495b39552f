#pragma once

#include <string>
#include <string_view>

namespace hive::expr {

/// Finds quoted code that bash runs anyway. After it has removed the quotes, bash evaluates some words as arithmetic or
/// as a variable's name, and then expands their subscripts: `[[ 'a[$(code)]' -eq 1 ]]`, `read 'a[$(code)]'`.
///
/// Use one object for each simple command, or each part of a `[[ ]]`.
class evaluated_words {
 public:
  struct place {
    bool is_in_test = false;   // [[ ... ]]
    bool is_in_array = false;  // NAME=( ... )
  };

  /// Takes the next word, without its quotes. True if bash could run code that is in it or in the word before it.
  bool runs_code(std::string_view word, const place& at);

 private:
  [[nodiscard]] bool evaluates(std::string_view word) const;
  void note(std::string_view word);

  std::string program_;
  bool follows_code_ = false;
  bool follows_comparison_ = false;
  bool follows_name_option_ = false;  // -v
  bool evaluates_values_ = false;     // declare -i, -n
  bool assigns_arrays_ = false;       // declare -a, -A
};

}  // namespace hive::expr
