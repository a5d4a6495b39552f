#pragma once

#include <cstddef>
#include <iterator>
#include <string_view>

#include "base/json_scanner.hpp"

namespace hive::schema {

/// Feeds a text to nlohmann's streaming parser, and can take a member's value out of that stream. The parser would
/// round the numbers in users' JSON, so those values go to the scanner instead.
class json_input {
 public:
  /// An input iterator; the default one is the end.
  class iterator {
   public:
    using iterator_category = std::input_iterator_tag;
    using value_type = char;
    using difference_type = std::ptrdiff_t;
    using pointer = const char*;
    using reference = char;

    explicit iterator(json_input* input = nullptr) : input_(input) {}
    char operator*() const { return input_->stand_in_.empty() ? input_->text_[input_->at_] : input_->stand_in_[0]; }
    iterator& operator++() {
      if (input_->stand_in_.empty()) {
        ++input_->at_;
      } else {
        input_->stand_in_.remove_prefix(1);
      }
      return *this;
    }
    bool operator==(const iterator& other) const { return is_at_end() == other.is_at_end(); }

   private:
    [[nodiscard]] bool is_at_end() const {
      if (input_ == nullptr) return true;
      return input_->stand_in_.empty() && (input_->at_ == input_->text_.size() || input_->is_token_too_long());
    }

    json_input* input_;
  };

  /// The parser keeps several copies of a token, so the input ends early inside one above `token_bytes_max`.
  json_input(std::string_view text, std::size_t token_bytes_max) : text_(text), token_bytes_max_(token_bytes_max) {}

  /// Call whenever the parser reports a token.
  void end_token() { token_at_ = at_; }
  [[nodiscard]] bool is_token_too_long() const { return at_ - token_at_ > token_bytes_max_; }

  /// Call when the parser reports a key; it has then read nothing behind the key. Returns the validated text of the
  /// key's value, and gives the parser null in its place.
  result<std::string_view> take_value() {
    at_ = skip_json_space(text_, at_);
    if (!text_.substr(at_).starts_with(':'))
      return error{errc::invalid_argument, "is not valid JSON: expected ':' at " + line_and_column(text_, at_), {}};
    ++at_;
    auto value = take_json(text_, at_);
    stand_in_ = ":null";
    end_token();
    return value;
  }

 private:
  std::string_view text_;
  std::size_t token_bytes_max_;
  std::size_t at_ = 0;
  std::size_t token_at_ = 0;
  std::string_view stand_in_;  // is read before the rest of the text
};

}  // namespace hive::schema
