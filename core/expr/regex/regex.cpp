#include "core/expr/regex/regex.hpp"

#include <algorithm>
#include <utility>

#include "core/expr/notation/characters.hpp"
#include "core/expr/regex/regex_parser.hpp"

namespace hive::expr {
namespace {

using operation = regex_operation;

/// Instructions where the match goes on, each at most once for a place in the text.
class thread_set {
 public:
  explicit thread_set(std::size_t instructions) : added_at_(instructions) {}

  /// False if it is already there.
  bool mark(std::size_t instruction) { return std::exchange(added_at_[instruction], round_) != round_; }
  void add(std::size_t instruction) { waiting_.push_back(instruction); }
  void clear() {
    waiting_.clear();
    ++round_;
  }
  [[nodiscard]] const std::vector<std::size_t>& waiting() const { return waiting_; }

 private:
  std::vector<std::size_t> waiting_;  // those that take a character
  std::vector<std::uint32_t> added_at_;
  std::uint32_t round_ = 1;
};

/// Where in the text the match stands: what anchors ask for.
struct place {
  std::string_view text;
  std::size_t offset = 0;
};

bool holds(operation anchor, place here) {
  const bool is_begin = here.offset == 0;
  const bool is_end = here.offset == here.text.size();
  switch (anchor) {
    case operation::text_begin:
      return is_begin;
    case operation::text_end:
      return is_end;
    case operation::line_begin:
      return is_begin || here.text[here.offset - 1] == '\n';
    default:
      return is_end || here.text[here.offset] == '\n';
  }
}

std::size_t target(std::size_t at, std::int32_t distance) {
  return static_cast<std::size_t>(static_cast<std::int64_t>(at) + distance);
}

class matcher {
 public:
  explicit matcher(const regex_program& program)
      : program_(program), now_(program.code.size()), next_(program.code.size()), steps_(program.code.size()) {}

  result<bool> run(std::string_view text, budget& cost) {
    const bool is_anchored = program_.code.front().operation == operation::text_begin;
    for (std::size_t offset = 0;;) {
      if (!cost.spend(std::exchange(steps_, steps_ % steps_a_unit) / steps_a_unit)) return out_of_work(cost);
      if (now_.waiting().empty()) {
        if (is_anchored && offset > 0) return false;  // hundreds of thousands of places where it could not begin
        const std::size_t start = next_start(text, offset);
        if (!cost.spend_bytes(start - offset)) return out_of_work(cost);
        offset = start;
      }
      if (follow(now_, 0, {text, offset})) return true;
      if (offset == text.size()) return false;
      const char32_t point = next_code_point(text, offset);
      if (advance(point, {text, offset})) return true;
    }
  }

 private:
  static constexpr std::uint64_t steps_a_unit = 16;

  /// The next place from `offset` on where a match can begin; the end if there is none.
  [[nodiscard]] std::size_t next_start(std::string_view text, std::size_t offset) const {
    while (offset < text.size()) {
      const auto byte = static_cast<unsigned char>(text[offset]);
      if (byte < 0x80 ? program_.starts[byte] : program_.has_other_start) break;
      ++offset;
    }
    return offset;
  }

  /// Lets every thread take the character before `here`. True if one has matched.
  bool advance(char32_t point, place here) {
    for (const std::size_t at : now_.waiting()) {
      const regex_instruction& instruction = program_.code[at];
      const bool is_taken = instruction.operation == operation::point
                                ? instruction.operand == point
                                : program_.sets[instruction.operand].contains(point);
      ++steps_;
      if (is_taken && follow(next_, at + 1, here)) return true;
    }
    std::swap(now_, next_);
    next_.clear();
    return false;
  }

  /// Adds what can be reached from an instruction without taking a character. True if that is the match.
  bool follow(thread_set& threads, std::size_t begin, place here) {
    open_.assign(1, begin);
    while (!open_.empty()) {
      std::size_t at = open_.back();
      open_.pop_back();
      while (threads.mark(at)) {
        ++steps_;
        const regex_instruction& instruction = program_.code[at];
        if (instruction.operation == operation::match) return true;
        if (instruction.operation <= operation::set) {
          threads.add(at);
          break;
        }
        if (instruction.operation >= operation::text_begin && !holds(instruction.operation, here)) break;
        if (instruction.operation == operation::split) open_.push_back(target(at, instruction.second));
        at = target(at, instruction.first);
      }
    }
    return false;
  }

  const regex_program& program_;
  thread_set now_;
  thread_set next_;
  std::vector<std::size_t> open_;
  std::uint64_t steps_;  // to be paid for; at first the room for the threads
};

/// Fills in what a match can begin with.
void find_starts(regex_program& program) {
  std::vector<bool> is_seen(program.code.size());
  std::vector<std::size_t> open{0};
  const auto allow_all = [&program] {
    program.starts.fill(true);
    program.has_other_start = true;
  };
  while (!open.empty()) {
    const std::size_t at = open.back();
    open.pop_back();
    if (is_seen[at]) continue;
    is_seen[at] = true;
    const regex_instruction& instruction = program.code[at];
    switch (instruction.operation) {
      case operation::match:
        return allow_all();
      case operation::point:
        if (instruction.operand < program.starts.size()) program.starts[instruction.operand] = true;
        program.has_other_start |= instruction.operand >= program.starts.size();
        break;
      case operation::set:
        for (char32_t point = 0; point < program.starts.size(); ++point) {
          program.starts[point] |= program.sets[instruction.operand].contains(point);
        }
        program.has_other_start = true;
        break;
      case operation::split:
        open.push_back(target(at, instruction.second));
        [[fallthrough]];
      default:
        open.push_back(target(at, instruction.first));
    }
  }
}

}  // namespace

result<regex> regex::parse(std::string_view pattern) {
  auto program = parse_regex(pattern);
  if (!program) return program.failure();
  find_starts(*program);
  return regex{std::move(*program)};
}

result<bool> regex::matches(std::string_view text, budget& cost) const { return matcher{program_}.run(text, cost); }

}  // namespace hive::expr
