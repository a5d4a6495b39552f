#pragma once

#include <memory>
#include <string>
#include <string_view>

struct evp_md_ctx_st;

namespace hive {

/// The SHA-256 of bytes that arrive in parts.
class sha256 {
 public:
  sha256();
  void add(std::string_view bytes);
  /// The 32 bytes. Nothing may be added afterwards.
  [[nodiscard]] std::string finish();

 private:
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
};

/// The 32 bytes of the SHA-256.
std::string sha256_bytes(std::string_view bytes);

}  // namespace hive
