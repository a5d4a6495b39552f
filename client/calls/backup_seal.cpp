#include "client/calls/backup_seal.hpp"

#include <charconv>

#include "base/file_tree.hpp"
#include "base/hex_text.hpp"
#include "base/text.hpp"

namespace hive {
namespace {

constexpr std::string_view title = "\nhive backup\nbytes: ";
constexpr std::string_view digest_title = "\nsha256: ";
constexpr std::string_view state_title = "\nstate bytes: ";
constexpr std::size_t digest_digits = 64;
constexpr std::size_t generation_digits = 16;
constexpr std::size_t size_digits = 8;

}  // namespace

std::string to_text(const backup_seal& seal) {
  std::string text{title};
  text += std::to_string(seal.bytes);
  text += digest_title;
  text += seal.sha256;
  if (seal.state_bytes) text += std::string{state_title} + std::to_string(*seal.state_bytes);
  text += '\n';
  text.resize(backup_seal_bytes, '\0');
  return text;
}

std::optional<backup_seal> parse_backup_seal(std::string_view last_bytes) {
  if (!last_bytes.starts_with(title)) return std::nullopt;
  const std::string_view rest = last_bytes.substr(title.size());
  backup_seal seal;
  const auto [end, failure] = std::from_chars(rest.data(), rest.data() + rest.size(), seal.bytes);
  const std::string_view behind = rest.substr(static_cast<std::size_t>(end - rest.data()));
  if (failure == std::errc{} && behind.starts_with(digest_title))
    seal.sha256 = behind.substr(digest_title.size(), digest_digits);
  if (const std::size_t at = behind.find(state_title); at != std::string_view::npos)
    seal.state_bytes = parse_leading_number(behind.substr(at + state_title.size()), 10);
  if (to_text(seal) != last_bytes || seal.state_bytes > seal.bytes) seal.sha256.clear();
  return seal;
}

std::string piece_header(const v1::BackupPiece& piece) {
  return piece.hash() + to_hex(piece.generation(), generation_digits) + to_hex(piece.bytes(), size_digits);
}

std::optional<v1::BackupPiece> parse_piece_header(std::string_view header) {
  if (header.size() != piece_header_bytes) return std::nullopt;
  v1::BackupPiece piece;
  piece.set_hash(std::string{header.substr(0, digest_digits)});
  piece.set_generation(parse_leading_number(header.substr(digest_digits, generation_digits), 16));
  piece.set_bytes(
      static_cast<std::uint32_t>(parse_leading_number(header.substr(digest_digits + generation_digits), 16)));
  const bool is_valid = is_sha256_hex(piece.hash()) && piece.bytes() <= piece_bytes_max;
  return is_valid && piece_header(piece) == header ? std::optional{piece} : std::nullopt;
}

}  // namespace hive
